apiVersion: v1
data:
  644f7b8cf5aca6ae: shop/orders
kind: ConfigMap
metadata:
  creationTimestamp: "2027-01-04T21:16:06Z"
  name: podlease-paused
  namespace: shop
  resourceVersion: "1566"
  uid: 2503472d-9f51-4a3c-b9fa-01e325bbb4b7
