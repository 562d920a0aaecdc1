apiVersion: v1
data:
  password: VVlHR01IN1c0MkJHRlBXQ0NMUkg0S0ZTQ0U=
  username: cG9kbGVhc2U=
kind: Secret
metadata:
  creationTimestamp: "2027-01-04T21:13:28Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-redis-default
  namespace: podlease-system
  resourceVersion: "589"
  uid: bb19e9bd-03f6-4a7f-bc70-3efeb8df228d
type: Opaque
