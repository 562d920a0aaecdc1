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
