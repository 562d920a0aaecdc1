# Code generated from charts/podlease/templates/controller.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: v1
kind: ServiceAccount
metadata:
  name: podlease-controller
  namespace: podlease-system
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
