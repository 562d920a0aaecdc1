apiVersion: v1
kind: ConfigMap
metadata:
  name: orders
data:
  config: {{ .Values.config }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  {{- if eq .Values.strategy "recreate" }}
  replicas: 1
  strategy: {type: Recreate}
  {{- else if hasPrefix "gated" .Values.strategy }}
  replicas: 2
  minReadySeconds: 10
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  {{- else }}
  replicas: 2
  {{- end }}
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders, version: "{{ .Values.version }}", release: {{ .Values.release }}}
      annotations:
        checksum/config: {{ sha256sum .Values.config }}
        {{- if ne .Values.release "without-podlease" }}
        podlease.io/mode: {{ hasSuffix "asking" .Values.strategy | ternary "ask" "worker" }}
        {{- end }}
        {{- if and (hasPrefix "gated" .Values.strategy) (not .Values.ungated) }}
        podlease.io/readiness: active
        {{- end }}
    spec:
      serviceAccountName: default # envtest has no admission plugin that sets it
      terminationGracePeriodSeconds: {{ .Values.grace | default 30 }}
      containers:
      - name: app
        image: 127.0.0.1:1/orders:{{ .Values.version }}
        command: [/orders]
        {{- if eq .Values.release "never-ready" }}
        readinessProbe: {exec: {command: [/ready]}}
        livenessProbe: {exec: {command: [/alive]}, failureThreshold: 22}
        {{- end }}
{{- if .Values.refused }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress # Helm writes it after the Deployment, and the API server refuses it
metadata:
  name: orders
{{- end }}
