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
- it: lets only the first check follow failurePolicy
  documentSelector: {path: kind, value: ValidatingWebhookConfiguration}
  asserts:
  - isSubset: {path: "webhooks[0]", content: {name: check.podlease.io, failurePolicy: Fail}}
  - isSubset: {path: "webhooks[1]", content: {name: check-other.podlease.io, failurePolicy: Ignore}}
- it: lets each workload pass without the controller, if asked to
  set: {webhook.failurePolicy: Ignore}
  documentSelector: {path: kind, value: ValidatingWebhookConfiguration}
  asserts:
  - equal: {path: "webhooks[0].failurePolicy", value: Ignore}
