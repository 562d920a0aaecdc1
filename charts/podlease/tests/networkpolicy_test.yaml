suite: network policies
templates: [networkpolicy.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: let all namespaces reach the Redis nodes by default
  documentSelector: {path: metadata.name, value: podlease-redis-default}
  asserts:
  - equal: {path: "spec.ingress[0].from", value: [{podSelector: {}}, {namespaceSelector: {}}]}
- it: let only the named namespaces reach the Redis nodes, besides podlease's own
  documentSelector: {path: metadata.name, value: podlease-redis-default}
  set: {quorums.default.namespaces: [shop, bank]}
  asserts:
  - equal:
      path: "spec.ingress[0].from"
      value:
      - {podSelector: {}}
      - {namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [shop, bank]}]}}
- it: let only the selected namespaces reach the Redis nodes, besides podlease's own
  documentSelector: {path: metadata.name, value: podlease-redis-default}
  set: {quorums.default.namespaces: {matchLabels: {team: a}}}
  asserts:
  - equal: {path: "spec.ingress[0].from", value: [{podSelector: {}}, {namespaceSelector: {matchLabels: {team: a}}}]}
- it: cover no Redis nodes of your own
  set: {quorums.default.nodes: ["a:6379"]}
  asserts:
  - hasDocuments: {count: 1}
- it: can be turned off
  set: {networkPolicy.enabled: false}
  asserts:
  - hasDocuments: {count: 0}
- it: let a controller with hostNetwork reach the Redis nodes
  documentSelector: {path: metadata.name, value: podlease-redis-default}
  set: {hostNetwork: true}
  asserts:
  - equal: {path: spec.ingress, value: [{ports: [{port: redis, protocol: TCP}, {port: redis-tls, protocol: TCP}]}]}
- it: open the Redis nodes only to the given addresses of Kubernetes nodes
  documentSelector: {path: metadata.name, value: podlease-redis-default}
  set: {hostNetwork: true, networkPolicy.nodeCIDRs: [10.0.0.0/16]}
  asserts:
  - equal: {path: "spec.ingress[0].from", value: [{podSelector: {}}, {namespaceSelector: {}}, {ipBlock: {cidr: 10.0.0.0/16}}]}
- it: open the webhook only to the given clients, and the controller's other ports to all
  documentSelector: {path: metadata.name, value: podlease-controller}
  set: {networkPolicy.webhookFrom: [{ipBlock: {cidr: 172.16.0.0/28}}]}
  asserts:
  - equal:
      path: spec.ingress
      value:
      - {ports: [{port: webhook, protocol: TCP}], from: [{ipBlock: {cidr: 172.16.0.0/28}}]}
      - {ports: [{port: http-metrics, protocol: TCP}, {port: health, protocol: TCP}]}
