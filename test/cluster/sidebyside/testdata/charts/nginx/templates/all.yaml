apiVersion: v1
kind: ConfigMap
metadata: {name: nginx}
data:
  nginx.conf: |
    daemon off; pid /tmp/pid; error_log stderr;
    events {}
    http { access_log off; server { listen 8080; {{ .Values.directives }} } }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx}
spec:
  replicas: {{ .Values.replicaCount }}
  selector: {matchLabels: {app: nginx}}
  template:
    metadata:
      labels: {app: nginx}
      annotations: {{ merge (dict "checksum/config" (sha256sum .Values.directives)) .Values.podAnnotations | toJson }}
    spec:
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      volumes: [{name: conf, configMap: {name: nginx}}]
      {{- if .Values.checkConfig }}
      initContainers:
      - name: check-config
        image: localhost/debian-apps:1
        command: [nginx, -t, -e, stderr, -c, /conf/nginx.conf]
        volumeMounts: [{name: conf, mountPath: /conf}]
      {{- end }}
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [nginx, -e, stderr, -c, /conf/nginx.conf]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2, timeoutSeconds: 5}
        livenessProbe: {httpGet: {port: http}, timeoutSeconds: 5}
        volumeMounts: [{name: conf, mountPath: /conf}]
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {app: nginx}, ports: [{port: 80, targetPort: http}]}
