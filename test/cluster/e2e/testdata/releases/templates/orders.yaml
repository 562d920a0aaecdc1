apiVersion: apps/v1
kind: {{ .Values.kind }}
metadata:
  name: orders
spec:
  {{- if ne .Values.kind "DaemonSet" }}
  replicas: 2
  {{- end }}
  {{- if eq .Values.kind "StatefulSet" }}
  serviceName: orders
  {{- end }}
  {{- if .Values.gated }}
  minReadySeconds: 10
  {{- if eq .Values.kind "Deployment" }}
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  {{- else if eq .Values.kind "StatefulSet" }}
  podManagementPolicy: Parallel
  {{- end }}
  {{- end }}
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders, version: "{{ .Values.version }}"}
      annotations:
        podlease.io/mode: {{ .Values.mode }}
        {{- if .Values.gated }}
        podlease.io/readiness: active
        {{- end }}
        {{- with .Values.copiedCommand }}
        podlease.io/command: {{ . }}
        {{- end }}
    spec:
      containers:
      - name: app
        image: {{ .Values.image }}
        {{- if not .Values.copiedCommand }}
        command: [/sample-app]
        {{- end }}
        args: {{ toJson .Values.args }}
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 3}
        {{- with .Values.livenessPort }}
        livenessProbe: {httpGet: {port: {{ . }}}, periodSeconds: 3}
        {{- end }}
