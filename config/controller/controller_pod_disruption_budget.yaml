# Code generated from charts/podlease/templates/controller.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: podlease-controller
  namespace: podlease-system
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/instance: podlease
      app.kubernetes.io/component: controller
