# Code generated from charts/podlease/templates/webhooks.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# The controller writes the certificate authority (caBundle), unless the value webhook.certificate.caBundle
# is set.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: podlease
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
  annotations:
    admissions.enforcer/disabled: "true"
webhooks:
- name: inject.podlease.io
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  reinvocationPolicy: IfNeeded
  timeoutSeconds: 5
  matchPolicy: Equivalent
  clientConfig:
    service:
      name: podlease-webhook
      namespace: podlease-system
      path: /inject
      port: 443
  rules:
  - apiGroups: [""]
    apiVersions: [v1]
    resources: [pods]
    operations: [CREATE]
    scope: Namespaced
  # The API server evaluates these conditions, so a Pod without a podlease.io/ key never needs the webhook.
  matchConditions:
  - name: has-a-key
    expression: >-
      object.metadata.?annotations.orValue({}).exists(k, k.startsWith('podlease.io/')) ||
      object.metadata.?labels.orValue({}).exists(k, k.startsWith('podlease.io/'))
  - name: not-declined
    expression: >-
      object.metadata.?annotations[?'podlease.io/inject'].orValue('') != 'false' &&
      object.metadata.?labels[?'podlease.io/inject'].orValue('') != 'false'
# Sets the replicas for podlease.io/standbys. It always fails closed: a write that it misses would remove a
# standby, or leave two Pods without podlease. It does not get kubectl scale, which writes a subresource.
- name: standbys.podlease.io
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  timeoutSeconds: 5
  matchPolicy: Equivalent
  clientConfig:
    service:
      name: podlease-webhook
      namespace: podlease-system
      path: /standbys
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    resources: [deployments, statefulsets]
    operations: [CREATE, UPDATE]
    scope: Namespaced
  matchConditions:
  - name: has-the-annotation
    expression: >-
      [object, oldObject].exists(o, o != null &&
      o.spec.template.?metadata.?annotations[?'podlease.io/standbys'].hasValue())
  - name: not-being-deleted
    expression: "!has(object.metadata.deletionTimestamp)"
  - name: may-change-the-count
    expression: >-
      [[object, oldObject].map(o, o == null ? 0 :
      [o.spec.template.?metadata.orValue({})].map(m,
      m.?annotations[?'podlease.io/standbys'].orValue('').matches('^[1-9]$') &&
      m.annotations[?'podlease.io/on-loss'].orValue(
      m.annotations[?'podlease.io/mode'].orValue('') in ['worker', 'server', 'cron'] ? 'exec' : '') == 'exec' &&
      [[m.annotations[?'podlease.io/inject'].orValue(''), m.?labels[?'podlease.io/inject'].orValue('')]].all(inject,
      !('false' in inject) && ('true' in inject || 'podlease.io/mode' in m.annotations)) &&
      !o.metadata.?ownerReferences.orValue([]).exists(r, r.?controller.orValue(false))
      ? int(m.annotations['podlease.io/standbys']) : 0)[0])].all(standbys,
      object.spec.replicas == 1 ? standbys[0] > 0 :
      standbys[1] > 0 && standbys[1] != standbys[0] && [object, oldObject].all(o, o.spec.replicas == 1 + standbys[1]))
