suite: addresses of nodes
templates: [NOTES.txt]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: must not have a password, because the notes and the Pods show them
  set: {quorums.default.nodes: ["a:1", "redis://me:se/cret@b:1"]}
  asserts: &refused
  - failedTemplate: {errorPattern: 'nodes\[1\]: the address has a password or options'}
- it: must not be connection strings
  set: {quorums.default.nodes: ["a:1", "b:1,password=secret,ssl=True"]}
  asserts: *refused
- it: may have a user
  set: {quorums.default.nodes: ["[2001:1::1]:1", "rediss://me@b:1/2", "c:1"]}
  asserts:
  - matchRegexRaw: {pattern: "rediss://me@b:1/2"}
- it: get the port 6379 if they have none
  set: {quorums.default.nodes: [a, "b.example.com,10.0.0.7", "[2001:db8::1]", "c:1", "rediss://d"]}
  asserts:
  - matchRegexRaw: {pattern: 'a:6379, b.example.com:6379,10.0.0.7:6379, \[2001:db8::1\]:6379, c:1, rediss://d\n'}
- it: must choose between TLS and clear text if they get a password
  set: {quorums.default: {nodes: ["rediss://a:1", "rediss://b:1, c"], secretName: own, namespaces: [shop]}}
  asserts: &unchosen
  - failedTemplate: {errorPattern: 'write rediss://c:6379 for TLS, or redis://c:6379 to send'}
- it: must choose that too if each namespace has its own password
  set: {quorums.default: {nodes: [c], copySecret: false}}
  asserts: *unchosen
- it: need the namespaces that may get a copy of their Secret
  set: {quorums.default: {nodes: ["rediss://a:1"], secretName: own}}
  asserts:
  - failedTemplate: {errorPattern: 'quorums.default.namespaces: list the namespaces .* Secret own'}
- it: need no namespaces if the controller copies no Secret
  set: {quorums.default: {nodes: ["rediss://a:1"], copySecret: false}}
  asserts:
  - notFailedTemplate: {}
