apiVersion: v1
data:
  key: RFZaVUYzTEE0R1NUSjZMUlhVQzZJRTVSUVg=
  password: bllXSHdOdUFyT1l6czY2aXplbnFHTFpNNVF5RUxRS1FESTRVYm9wOW0wYw==
  username: b3BlcmF0b3I=
kind: Secret
metadata:
  creationTimestamp: "2027-01-04T21:36:47Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-redis-default
  namespace: podlease-system
  resourceVersion: "1308"
  uid: 2caff428-1520-4873-8a77-1da5fbf6a282
type: Opaque
