suite: webhooks
templates: [webhooks.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: can have a fixed authority
  set: {webhook.certificate: {secretName: own, caBundle: PEM}}
  asserts:
  - equal: {path: "webhooks[0].clientConfig.caBundle", value: UEVN}
- it: can be limited to namespaces
  set: {webhook.namespaceSelector.matchLabels: {team: a}, webhook.objectSelector.matchLabels: {tier: b}, webhook.failurePolicy: Ignore}
  documentSelector: {path: kind, value: MutatingWebhookConfiguration}
  asserts:
  - equal: {path: "webhooks[0].namespaceSelector", value: {matchLabels: {team: a}}}
  - equal: {path: "webhooks[0].objectSelector", value: {matchLabels: {tier: b}}}
  - equal: {path: "webhooks[0].failurePolicy", value: Ignore}
  - equal: {path: "webhooks[1].namespaceSelector", value: {matchLabels: {team: a}}}
  - equal: {path: "webhooks[1].failurePolicy", value: Fail}
