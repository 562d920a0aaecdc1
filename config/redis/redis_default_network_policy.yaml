# Code generated from charts/podlease/templates/networkpolicy.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# A Redis node opens no connections, so it needs neither DNS nor any other outgoing connection. The kubelet's
# probes always reach a Pod.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: podlease-redis-default
  namespace: podlease-system
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/instance: podlease
      app.kubernetes.io/component: redis-default
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - {port: redis, protocol: TCP}
    - {port: redis-tls, protocol: TCP}
    from:
    - podSelector: {} # the controller, and other Pods of its namespace
    - namespaceSelector: {}
  egress: []
