# Code generated from charts/podlease/templates/removal.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Refuses an update after which each of several Pods of a worker or a server would work.
# It needs no controller, because people undo in emergencies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-removal
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [deployments, statefulsets, daemonsets]
    namespaceSelector: {"matchExpressions":[]}
  matchConditions:
  - name: stops-its-standbys
    expression: >-
      [oldObject.spec.template.?metadata.orValue({})].all(m,
      m.?annotations[?'podlease.io/on-loss'].orValue(m.?annotations[?'podlease.io/mode'].orValue('') in ['worker', 'server'] ? 'exec' : '') == 'exec')
  - name: no-restore
    expression: >-
      object.metadata.?labels[?'velero.io/restore-name'].orValue('') in
      ['', oldObject == null ? '' : oldObject.metadata.?labels[?'velero.io/restore-name'].orValue('')]
  # In each list, the stored workload comes before the written one.
  variables:
  - name: metadata
    expression: "[oldObject, object].map(o, o.spec.template.?metadata.orValue({}))"
  - name: replicas
    expression: "[oldObject, object].map(o, dyn(o).spec.?replicas.orValue(1))"
  - name: inject
    expression: >-
      variables.metadata.map(m, [m.?annotations[?'podlease.io/inject'].orValue(''), m.?labels[?'podlease.io/inject'].orValue('')])
  - name: declines
    expression: variables.inject.map(values, 'false' in values)
  - name: hasMode
    expression: variables.metadata.map(m, m.?annotations[?'podlease.io/mode'].hasValue())
  - name: hasOnLoss
    expression: variables.metadata.map(m, m.?annotations[?'podlease.io/on-loss'].hasValue())
  - name: wasGuarded
    expression: variables.replicas[0] > 0 && !variables.declines[0] && (variables.hasMode[0] || 'true' in variables.inject[0])
  # Without a mode, a Service or readiness may follow the role. So the sidecar alone may replace a mode, but not on-loss.
  - name: saysWhichPodsWork
    expression: >-
      variables.hasMode[1] || variables.declines[1] ||
      variables.inject[1] != ['', ''] && (variables.hasOnLoss[1] || !variables.hasOnLoss[0])
  validations:
  - expression: "!variables.wasGuarded || variables.saysWhichPodsWork || variables.replicas[1] <= 1"
    reason: Forbidden
    message: >-
      this update removes podlease.io/mode, inject or on-loss, and leaves several replicas, so each of them would work:
      scale to 1 first, and keep one replica; or, if all may work, set podlease.io/inject: "false" on the Pod template
      in place of this update. Helm does not repeat a refused removal, so remove the key with kubectl patch
  - expression: "!variables.wasGuarded || variables.saysWhichPodsWork || request.kind.kind != 'DaemonSet'"
    reason: Forbidden
    message: >-
      this update removes podlease.io/mode, inject or on-loss, so the app would work on each machine:
      if it may, set podlease.io/inject: "false" on the Pod template in place of this update
  # A deployment after the runbook's emergency steps restores the replicas, but keeps their patch.
  - expression: >-
      variables.replicas[1] <= 1 || variables.replicas[1] <= variables.replicas[0] || false in variables.declines ||
      ![variables.metadata[1]].all(m,
      m.?annotations[?'podlease.io/on-loss'].orValue(m.?annotations[?'podlease.io/mode'].orValue('') in ['worker', 'server'] ? 'exec' : '') == 'exec')
    reason: Forbidden
    message: >-
      this update adds replicas while podlease.io/inject is "false", so each of them would work:
      follow "Bring podlease back" in podlease's runbook; or, if all may work, remove podlease.io/mode and on-loss
