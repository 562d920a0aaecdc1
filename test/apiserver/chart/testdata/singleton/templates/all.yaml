{{- define "spec" }}
  selector: {matchLabels: {app: {{ .name }}}}
  template:
    metadata:
      labels: {app: {{ .name }}}
      annotations: {{ toJson .annotations }}
    spec:
      containers: [{name: app, image: "127.0.0.1:1/app", command: [/app]}]
{{- end }}
apiVersion: apps/v1
kind: {{ .Values.kind }}
metadata: {name: app}
spec:
  {{- with .Values.replicas }}
  replicas: {{ . }}
  {{- end }}
  {{- with .Values.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- include "spec" (dict "name" "app" "annotations" (get .Values (.Values.key | default "podAnnotations") | default dict)) }}
{{- if .Values.agent }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  {{- include "spec" (dict "name" "agent" "annotations" (.Values.podAnnotations | default dict)) }}
{{- end }}
