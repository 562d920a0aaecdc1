{{- if .Values.admissionPolicy.enabled }}
# Refuses an update that takes the sidecar from a worker or a server, after which each of its Pods would work.
# It needs no controller, because people undo in emergencies.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-removal
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [deployments, statefulsets, daemonsets]
    namespaceSelector: {{ include "podlease.replaceableSelector" .Values.webhook.namespaceSelector }}
  matchConditions:
  - name: runs-one-app
    expression: >-
      [oldObject.spec.template.?metadata.orValue({})].all(m,
      m.?annotations[?'podlease.io/mode'].orValue('') in ['worker', 'server'] &&
      m.annotations[?'podlease.io/on-loss'].orValue('exec') == 'exec' &&
      m.annotations[?'podlease.io/inject'].orValue('') != 'false' &&
      m.?labels[?'podlease.io/inject'].orValue('') != 'false') &&
      dyn(oldObject).spec.?replicas.orValue(1) > 0
  - name: no-recovery
    expression: >-
      !object.metadata.?labels[?'velero.io/restore-name'].hasValue() &&
      !object.metadata.?ownerReferences.orValue([]).exists(r, r.?controller.orValue(false))
  variables:
  - name: keepsOrDeclinesSidecar
    expression: >-
      object.spec.template.?metadata.?annotations[?'podlease.io/mode'].hasValue() ||
      object.spec.template.?metadata.?annotations[?'podlease.io/inject'].hasValue() ||
      object.spec.template.?metadata.?labels[?'podlease.io/inject'].hasValue()
  validations:
  - expression: variables.keepsOrDeclinesSidecar || dyn(object).spec.?replicas.orValue(1) <= 1
    reason: Forbidden
    message: >-
      this update removes podlease.io/mode and leaves several replicas, so each of them would work:
      scale to 1 first, and keep one replica; or, if all may work, set podlease.io/inject: "false" on the Pod template
      in place of this update. Helm does not repeat a refused removal, so remove the key with kubectl patch
  - expression: variables.keepsOrDeclinesSidecar || request.kind.kind != 'DaemonSet'
    reason: Forbidden
    message: >-
      this update removes podlease.io/mode, so the app would work on each machine:
      if it may, set podlease.io/inject: "false" on the Pod template in place of this update
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: podlease-removal
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  policyName: podlease-removal
  validationActions: [Deny]
{{- end }}
