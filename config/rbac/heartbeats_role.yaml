# Code generated from charts/podlease/templates/rbac.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# The heartbeats of kubelets, to take the Pods of a dead machine out of their Services.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: podlease-heartbeats
  namespace: kube-node-lease
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, watch]
