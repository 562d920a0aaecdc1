apiVersion: apps/v1
kind: Deployment
metadata:
  name: etcd
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- with .Values.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector: {matchLabels: {app: etcd}}
  template:
    metadata:
      labels: {app: etcd, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      enableServiceLinks: false # etcd would read ETCD_PORT as a setting
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: etcd
        image: localhost/debian-apps:1
        command:
        - etcd
        - --data-dir=/data/etcd
        - --listen-client-urls=http://0.0.0.0:2379
        - --advertise-client-urls=http://etcd:2379
        - --listen-peer-urls=http://127.0.0.1:2380
        ports: [{name: grpc, containerPort: 2379}]
        readinessProbe: {httpGet: {path: /health, port: grpc}, periodSeconds: 2, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}]
---
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec: {selector: {app: etcd}, ports: [{name: grpc, port: 2379, targetPort: grpc}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
