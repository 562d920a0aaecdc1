apiVersion: v1
data:
  users.acl: dXNlciBkZWZhdWx0IG9mZgp1c2VyIHBvZGxlYXNlIG9uICM2NWY4NTkxOTJjMWZhZGM2NjIyMmI1MjBjYWUyNTg1YTM2ZGFhMjBhNTBjOWVmOTgzMjJhZjIyYTNmN2NjYmQ0IH5wb2RsZWFzZToqICZwb2RsZWFzZToqIC1AYWxsICtldmFsc2hhICtldmFsICtzY3JpcHR8bG9hZCArZ2V0ICtzZXQgK3BleHBpcmUgK3B0dGwgK2RlbCArcHVibGlzaCArc3Vic2NyaWJlICtwaW5nICtoZWxsbyArdGltZSAraW5mbyArY2xpZW50fGlkICtjbGllbnR8c2V0bmFtZQo=
kind: Secret
metadata:
  creationTimestamp: "2027-01-04T21:13:28Z"
  labels:
    app.kubernetes.io/managed-by: podlease-controller
    app.kubernetes.io/part-of: podlease
  name: podlease-redis-default-acl
  namespace: podlease-system
  resourceVersion: "590"
  uid: 7a39319a-fcb5-4bcc-9b87-72a9a8898ed6
type: Opaque
