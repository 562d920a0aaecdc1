{{- /* Without its class, a kept StatefulSet could not replace a Pod. */}}
{{- $used := not .Values.priorityClassName }}
{{- $kept := false }}
{{- range $q := include "podlease.quorums" . | fromJson }}
{{- if and $q.deploy.enabled (not $q.deploy.priorityClassName) }}
{{- $used = true }}
{{- $kept = or $kept $q.deploy.keep }}
{{- end }}
{{- end }}
{{- if and $used (include "podlease.priorityClassName" (list . "")) }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: podlease
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list . (include "podlease.keep" $kept | fromYaml)) }}
description: For podlease's controller and Redis Pods, on which workloads of every priority depend.
value: 1000000000 # the highest outside the system's own classes
preemptionPolicy: Never
{{- end }}
