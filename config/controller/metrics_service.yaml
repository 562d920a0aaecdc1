# Code generated from charts/podlease/templates/controller.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: v1
kind: Service
metadata:
  name: podlease-metrics
  namespace: podlease-system
  labels:
    app.kubernetes.io/component: controller-metrics
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  selector:
    app.kubernetes.io/name: podlease
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/component: controller
  ports:
  - {name: http-metrics, port: 8080, targetPort: http-metrics, protocol: TCP}
