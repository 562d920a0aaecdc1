# Code generated from charts/podlease/templates/rbac.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: podlease-controller
  namespace: podlease-system
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: podlease-controller
subjects:
- kind: ServiceAccount
  name: podlease-controller
  namespace: podlease-system
