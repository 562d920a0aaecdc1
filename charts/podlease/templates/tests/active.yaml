{{- if .Values.tests.enabled }}
# The controller adds the sidecar to this Pod. The Pod succeeds as soon as it is active.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "podlease.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list . "test") | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    podlease.io/inject: "true"
    podlease.io/lock: {{ .Release.Namespace }}/{{ include "podlease.fullname" . }}-test
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 180
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  nodeSelector:
    {{- include "podlease.nodeSelector" .Values.nodeSelector | nindent 4 }}
  {{- with .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "podlease.ownPodSecurityContext" . | nindent 4 }}
  containers:
  - name: test
    image: {{ include "podlease.image" (list . .Values.tool.image) | quote }}
    imagePullPolicy: {{ .Values.sidecar.image.pullPolicy }}
    command: [/podlease-exec, exec, --sidecar=http://127.0.0.1:8484, --wait=150s, --, /podlease-exec, version]
    resources:
      requests: {cpu: 50m, memory: 32Mi}
      limits: {cpu: 50m, memory: 32Mi}
    securityContext:
      {{- include "podlease.securityContext" .Values.securityContext | nindent 6 }}
{{- end }}
