suite: notes
templates: [NOTES.txt]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: warn about nodes that any client can use, and about a single node
  set: {quorums.default.nodes: ["a:6379"]}
  asserts:
  - matchRegexRaw: {pattern: "WARNING: it has no Secret"}
  - matchRegexRaw: {pattern: "WARNING: one Redis node"}
- it: name no clear text with the defaults
  asserts:
  - notMatchRegexRaw: {pattern: "clear text"}
- it: say that passwords cross the network in clear text without TLS
  set: {quorums.default.deploy.tls.enabled: false}
  asserts:
  - matchRegexRaw: {pattern: "clear text.*\\n.*redis.md#turn-tls-on"}
- it: name the next step while TLS is deferred
  set: {quorums.default: {deferTLS: true}}
  asserts:
  - matchRegexRaw: {pattern: "clear text.*\\nquorums.default.deferTLS=false"}
- it: name the value that must change in steps, so that nobody thinks of Kubernetes' nodes
  asserts:
  - matchRegexRaw: {pattern: "quorums.default.deploy.replicas.*one Redis Pod at a time"}
- it: warn about an even number of nodes
  set: {quorums.default.deploy.replicas: 4}
  asserts:
  - matchRegexRaw: {pattern: "WARNING: an even number of Redis nodes"}
- it: warn about default times that no Pod can use
  set: {sidecar.ttl: 60s}
  asserts:
  - matchRegexRaw: {pattern: "WARNING: the webhook refuses each Pod.*\\n.*sidecar.quarantine"}
