apiVersion: v1
data:
  password: akxPZ1JJSEloeGN0SEVUYUpWSFJfelZJQ2QzVjhuWXZ6bFVuaWo2Z2pxYw==
  username: bnMuc2hvcA==
kind: Secret
metadata:
  creationTimestamp: "2027-01-04T21:37:08Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-default
  namespace: shop
  resourceVersion: "1415"
  uid: 85a8b7e1-ec25-4d86-8b6c-2df5c889727c
type: Opaque
