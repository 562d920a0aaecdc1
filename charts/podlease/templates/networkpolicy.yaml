{{- if .Values.networkPolicy.enabled }}
# The chart cannot know the API server's address, so by default the webhook is open to every client. Outgoing
# connections are not limited, because the controller needs the API server, DNS and the Redis nodes.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "podlease.controller" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "podlease.labels" . | nindent 4 }}
  {{- include "podlease.annotations" (list .) }}
spec:
  podSelector:
    matchLabels:
      {{- include "podlease.controllerSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - {port: webhook, protocol: TCP}
  {{- with .Values.networkPolicy.webhookFrom }}
    from:
    {{- toYaml . | nindent 4 }}
  - ports:
  {{- end }}
    - {port: http-metrics, protocol: TCP}
    - {port: health, protocol: TCP}
{{- range $name, $q := include "podlease.quorums" . | fromJson }}
{{- if $q.deploy.enabled }}
{{- $keep := include "podlease.keep" $q.deploy.keep | fromYaml }}
---
# A Redis node opens no connections, so it needs neither DNS nor any other outgoing connection. The kubelet's
# probes always reach a Pod.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.labels" $ | nindent 4 }}
  {{- include "podlease.annotations" (list $ $keep) }}
spec:
  podSelector:
    matchLabels:
      {{- include "podlease.selector" (list $ (printf "redis-%s" $name)) | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - {port: redis, protocol: TCP}
    {{- if $q.deploy.tls.enabled }}
    - {port: redis-tls, protocol: TCP}
    {{- end }}
    {{- /* No selector matches a controller with hostNetwork: it has the address of its node. */}}
    {{- if or (not $.Values.hostNetwork) $.Values.networkPolicy.nodeCIDRs }}
    from:
    - podSelector: {} # the controller, and other Pods of its namespace
    - namespaceSelector: {{ include "podlease.namespaceSelector" $q.namespaces | fromJson | default dict | toJson }}
    {{- range $.Values.networkPolicy.nodeCIDRs }}
    - ipBlock: {cidr: {{ quote . }}}
    {{- end }}
    {{- end }}
  egress: []
{{- end }}
{{- end }}
{{- end }}
