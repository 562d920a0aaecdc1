apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  creationTimestamp: "2027-01-05T16:21:36Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-pods-default
  namespace: shop
  resourceVersion: "689"
  uid: 27d03bc4-121c-466b-988e-46a4b655afaf
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: podlease-pods-default
subjects:
- kind: ServiceAccount
  name: default
  namespace: shop
