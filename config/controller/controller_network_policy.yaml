# Code generated from charts/podlease/templates/networkpolicy.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# The chart cannot know the API server's address, so by default the webhook is open to every client. Outgoing
# connections are not limited, because the controller needs the API server, DNS and the Redis nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: podlease-controller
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
      app.kubernetes.io/component: controller
  policyTypes: [Ingress]
  ingress:
  - ports:
    - {port: webhook, protocol: TCP}
    - {port: http-metrics, protocol: TCP}
    - {port: health, protocol: TCP}
