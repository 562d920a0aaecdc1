{{- $metricsPort := .Values.controller.metricsPort | default 8080 | int }}
{{- $healthPort := .Values.controller.healthPort | default 8081 | int }}
{{- $ports := list (int .Values.webhook.port) $metricsPort $healthPort }}
{{- if ne (len (uniq $ports)) 3 }}
{{- fail (printf "webhook.port, controller.metricsPort and controller.healthPort are %v: give three different ports" $ports) }}
{{- end }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "podlease.serviceAccount" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list . .Values.serviceAccount.annotations) }}
---
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "podlease.controller" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
data:
  config.yaml: |
    {{- include "podlease.config" . | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "podlease.controller" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list . "controller") | nindent 4 }}
  {{- include "podlease.annotationsWithPods" (list .) }}
spec:
  replicas: {{ .Values.replicaCount }}
  strategy:
    type: RollingUpdate
    {{- if .Values.hostNetwork }}
    rollingUpdate: {maxUnavailable: 1, maxSurge: 0} # an extra Pod may find no node with free ports
    {{- else }}
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
    {{- end }}
  selector:
    matchLabels:
      {{- include "podlease.controllerSelector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "podlease.podLabels" (list . "controller" .Values.podLabels) | nindent 8 }}
      annotations:
        {{- $checksum := dict "checksum/config" (include "podlease.config" . | sha256sum) }}
        {{- include "podlease.podAnnotations" (list . .Values.podAnnotations $checksum) | nindent 8 }}
    spec:
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      serviceAccountName: {{ include "podlease.serviceAccount" . }}
      terminationGracePeriodSeconds: 45
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "podlease.ownPodSecurityContext" . | nindent 8 }}
      containers:
      - name: controller
        image: {{ include "podlease.image" (list . .Values.image) | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args:
        - --config=/etc/podlease/config.yaml
        - --webhook-listen=:{{ .Values.webhook.port }}
        - --metrics-listen=:{{ $metricsPort }}
        - --health-listen=:{{ $healthPort }}
        - --drain={{ .Values.controller.drain }}
        - --log-level={{ .Values.controller.logLevel }}
        - --log-format={{ .Values.controller.logFormat }}
        {{- if not .Values.heartbeats.enabled }}
        - --heartbeats=false
        {{- end }}
        {{- range .Values.controller.extraArgs }}
        - {{ . | quote }}
        {{- end }}
        env:
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        {{- /* Near this limit, Go collects garbage without pause. The other half is for the program's code, and for peaks. */}}
        {{- with ((.Values.resources).limits).memory }}
        - name: GOMEMLIMIT
          value: {{ max 50 (div (include "podlease.mebibytes" (toString .)) 2) }}MiB
        {{- end }}
        ports:
        - {name: webhook, containerPort: {{ .Values.webhook.port }}, protocol: TCP}
        - {name: http-metrics, containerPort: {{ $metricsPort }}, protocol: TCP}
        - {name: health, containerPort: {{ $healthPort }}, protocol: TCP}
        startupProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 1
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 10
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          {{- toYaml .Values.resources | nindent 10 }}
        securityContext:
          {{- include "podlease.securityContext" .Values.securityContext | nindent 10 }}
        volumeMounts:
        - {name: config, mountPath: /etc/podlease, readOnly: true}
      volumes:
      - name: config
        configMap:
          name: {{ include "podlease.controller" . }}
      nodeSelector:
        {{- include "podlease.nodeSelector" .Values.nodeSelector | nindent 8 }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "podlease.controllerAffinity" . | fromYaml }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "podlease.priorityClassName" (list . .Values.priorityClassName) }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 6 }}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "podlease.fullname" . }}-webhook
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list . "controller") | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  selector:
    {{- include "podlease.controllerSelector" . | nindent 4 }}
  ports:
  - {name: webhook, port: 443, targetPort: webhook, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "podlease.fullname" . }}-metrics
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list . "controller-metrics") | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  selector:
    {{- include "podlease.controllerSelector" . | nindent 4 }}
  ports:
  - {name: http-metrics, port: 8080, targetPort: http-metrics, protocol: TCP}
{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicaCount) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "podlease.controller" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "podlease.controllerSelector" . | nindent 6 }}
{{- end }}
