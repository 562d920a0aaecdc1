apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  creationTimestamp: "2027-01-05T16:21:36Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-pods-default
  namespace: shop
  resourceVersion: "685"
  uid: 998ad6a2-9891-4aa8-b034-afa9a845396a
rules:
- apiGroups:
  - ""
  resourceNames:
  - orders-65c78cc899-lrqpj
  resources:
  - pods/status
  verbs:
  - patch
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - podlease.io
  resources:
  - sidecars
  verbs:
  - publish
