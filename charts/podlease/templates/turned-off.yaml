{{- include "podlease.upgradeValues" . -}}
{{- /*
Helm never deletes a kept object, even if an upgrade turns it off. So this file replaces each such policy by
one that matches nothing and is not kept. A later upgrade or the uninstall deletes that one.
*/}}
{{- $policies := list }}
{{- if not .Values.admissionPolicy.enabled }}
{{- range list "podlease-required" "podlease-sidecar" "podlease-leases" }}
{{- if lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" . | include "podlease.isKept" }}
{{- $policies = append $policies . }}
{{- end }}
{{- end }}
{{- else if not (include "podlease.sidecarRequired" .) }}
{{- $policies = list "podlease-required" }}
{{- end }}
{{- range $policies }}
---
# Turned off by the values of the chart.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ . }}
  labels:
    {{- include "podlease.labels" $ | nindent 4 }}
spec:
  matchConstraints:
    resourceRules:
    - apiGroups: [podlease.io]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [turned-off]
  validations:
  - expression: "true"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ . }}
  labels:
    {{- include "podlease.labels" $ | nindent 4 }}
spec:
  policyName: {{ . }}
  validationActions: [Deny]
{{- end }}
{{- range $q := include "podlease.quorums" . | fromJson }}
{{- if and $q.deploy.enabled (not $.Values.networkPolicy.enabled) }}
{{- if lookup "networking.k8s.io/v1" "NetworkPolicy" $.Release.Namespace $q.redis | include "podlease.isKept" }}
---
# Turned off by the values of the chart.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/component: turned-off
{{- end }}
{{- end }}
{{- end }}
