apiVersion: apps/v1
kind: Deployment
metadata:
  name: pushgateway
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- with .Values.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector: {matchLabels: {app: pushgateway}}
  template:
    metadata:
      labels: {app: pushgateway, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: storage, emptyDir: {}}]
      containers:
      - name: pushgateway
        image: localhost/debian-apps:1
        command: [prometheus-pushgateway, --persistence.file=/data/pushes]
        ports: [{name: metrics, containerPort: 9091}]
        readinessProbe: {httpGet: {path: /-/ready, port: 9091}, periodSeconds: 2, timeoutSeconds: 5}
        volumeMounts: [{name: storage, mountPath: /data}]
---
apiVersion: v1
kind: Service
metadata: {name: pushgateway}
spec: {selector: {app: pushgateway}, ports: [{name: http, port: 9091, targetPort: 9091}]}
