apiVersion: apps/v1
kind: Deployment
metadata:
  name: mosquitto
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- with .Values.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector: {matchLabels: {app: mosquitto}}
  template:
    metadata:
      labels: {app: mosquitto, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: config, configMap: {name: mosquitto}}]
      containers:
      - name: mosquitto
        image: localhost/debian-apps:1
        command: [mosquitto, -c, /config/mosquitto.conf]
        ports: [{containerPort: 1883}]
        readinessProbe: {tcpSocket: {port: 1883}, periodSeconds: 2, timeoutSeconds: 5}
        volumeMounts: [{name: config, mountPath: /config}]
---
apiVersion: v1
kind: Service
metadata: {name: mosquitto}
spec: {clusterIP: None, selector: {app: mosquitto}, ports: [{port: 1883}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: mosquitto}
data:
  mosquitto.conf: |
    listener 1883
    allow_anonymous true
    connection_messages false
