apiVersion: apps/v1
kind: Deployment
metadata:
  name: prometheus
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.server.replicaCount }}
  {{- with .Values.server.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- with .Values.server.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata:
      labels: {app: prometheus, version: {{ quote .Values.server.version }}}
      {{- with .Values.server.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values.server "affinity" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: data}}
      - {name: config, configMap: {name: prometheus}}
      containers:
      - name: prometheus
        image: localhost/debian-apps:1
        command: [prometheus, --config.file=/config/prometheus.yaml, --storage.tsdb.path=/data/tsdb]
        ports: [{containerPort: 9090}]
        readinessProbe: {httpGet: {path: /-/ready, port: 9090}, periodSeconds: 2, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /config}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus}
spec: {selector: {app: prometheus}, ports: [{port: 80, targetPort: 9090}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus}
data:
  prometheus.yaml: |
    scrape_configs: [{job_name: itself, scrape_interval: 10s, static_configs: [{targets: ["127.0.0.1:9090"]}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
