apiVersion: apps/v1
kind: Deployment
metadata:
  name: relay
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: 1
  selector: {matchLabels: {app: relay}}
  template:
    metadata:
      labels: {app: relay, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: relay
        image: {{ .Values.image }}
        command:
        - sh
        - -c
        - |
          # It writes for two more seconds after SIGTERM, so that a Pod which starts too early shows.
          trap 'left=${left:-4}' TERM
          until [ "$left" = 0 ]; do /journal/note tick; sleep 0.5; left=${left:+$((left - 1))}; done
        volumeMounts: [{name: data, mountPath: /journal}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
