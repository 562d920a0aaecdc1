{{- /*
Helm and Argo CD never delete a kept object, even if the values turn it off. So this file replaces each such
policy by one that matches nothing and is not kept. A later helm upgrade or the uninstall deletes that one.
*/}}
{{- $policies := list }}
{{- if not .Values.admissionPolicy.enabled }}
{{- range list "podlease-required" "podlease-mode" "podlease-sidecar" "podlease-leases" }}
{{- if include "podlease.mayBeKept" (list $ "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicy" "" .) }}
{{- $policies = append $policies . }}
{{- end }}
{{- end }}
{{- else if not (include "podlease.sidecarRequired" .) }}
{{- $policies = list "podlease-required" "podlease-mode" }}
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
  {{- include "podlease.annotations" (list $) }}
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
  {{- include "podlease.annotations" (list $) }}
spec:
  policyName: {{ . }}
  validationActions: [Deny]
{{- end }}
{{- range $q := include "podlease.quorums" . | fromJson }}
{{- if and $q.deploy.enabled (not $.Values.networkPolicy.enabled) }}
{{- if include "podlease.mayBeKept" (list $ "networking.k8s.io/v1" "NetworkPolicy" $.Release.Namespace $q.redis) }}
---
# Turned off by the values of the chart.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.labels" $ | nindent 4 }}
  {{- include "podlease.annotations" (list $) }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/component: turned-off
{{- end }}
{{- end }}
{{- end }}
