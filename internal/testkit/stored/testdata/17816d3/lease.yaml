apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  annotations:
    podlease.io/fencing-token: "1799097223127811"
  creationTimestamp: "2027-01-04T21:13:43Z"
  name: podlease-shop-orders-644f7b8c
  namespace: shop
  resourceVersion: "686"
  uid: 30be9a17-2759-498b-8c12-6928e1212063
spec:
  acquireTime: "2027-01-04T21:13:43.127813Z"
  holderIdentity: shop/orders-5dcb65cd99-mhpnk
