# Code generated from charts/podlease/templates/controller.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: v1
kind: Service
metadata:
  name: podlease-webhook
  namespace: podlease-system
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  selector:
    app.kubernetes.io/name: podlease
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/component: controller
  ports:
  - {name: webhook, port: 443, targetPort: webhook, protocol: TCP}
