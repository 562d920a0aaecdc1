{{- if include "podlease.sidecarRequired" . }}
{{- $keep := include "podlease.keep" true | fromYaml }}
# Refuses a new Pod that asks for the sidecar and has not got it, as after an uninstall. Without the sidecar,
# the Pod would work beside the active one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-required
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list . $keep) }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "podlease.newPods" . | nindent 4 }}
  matchConditions:
  - name: asks-for-the-sidecar
    expression: >-
      {{- include "podlease.hasInject" . | nindent 6 }}
  {{- include "podlease.notDeclined" . | nindent 2 }}
  validations:
  - expression: {{ include "podlease.hasSidecar" . }}
    reason: Forbidden
    message: >-
      the Pod has podlease.io/inject, but no webhook added the sidecar, so it could work beside the active Pod:
      install podlease again, or remove podlease.io/inject from the Pod template, or allow all such Pods with
      "kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy podlease-required"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: podlease-required
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list . $keep) }}
spec:
  policyName: podlease-required
  validationActions: [Deny]
{{- end }}
