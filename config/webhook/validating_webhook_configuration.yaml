# Code generated from charts/podlease/templates/webhooks.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: podlease
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
  annotations:
    admissions.enforcer/disabled: "true"
webhooks:
# Checks a workload when you apply it. The other webhook checks its Pods again, so this one may be down.
# It also gets the update that removes podlease, and keys with a misspelled prefix, such as podlease/mode.
- name: check.podlease.io
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Ignore
  timeoutSeconds: 5
  matchPolicy: Equivalent
  clientConfig:
    service:
      name: podlease-webhook
      namespace: podlease-system
      path: /check
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    resources: [deployments, statefulsets, daemonsets]
    operations: [CREATE, UPDATE]
    scope: Namespaced
  - apiGroups: [batch]
    apiVersions: [v1]
    resources: [jobs, cronjobs]
    operations: [CREATE, UPDATE]
    scope: Namespaced
  matchConditions:
  - name: has-a-key
    expression: >-
      [object, oldObject].exists(o, o != null &&
      [o.metadata, o.spec.?jobTemplate.?metadata.orValue({}),
      has(o.spec.jobTemplate) ? o.spec.jobTemplate.spec.template.?metadata.orValue({}) : o.spec.template.?metadata.orValue({})].exists(m,
      [m.?annotations.orValue({}), m.?labels.orValue({})].exists(keys,
      keys.exists(k, k.matches('(?i)^(pod.?l|[pod]{1,4}.?lease)')))))
