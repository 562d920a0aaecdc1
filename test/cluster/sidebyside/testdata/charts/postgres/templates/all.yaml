apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgres
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- with .Values.strategy }}
  strategy: {{ toJson . }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector: {matchLabels: {app: postgres}}
  template:
    metadata:
      labels: {app: postgres, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" "topologySpreadConstraints" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: postgres
        image: localhost/debian-apps:sigint
        command:
        - sh
        - -ec
        - |
          cd /usr/lib/postgresql/*/bin
          /journal/note began
          if [ ! -d "$PGDATA" ]; then
            ./initdb --no-sync --auth=trust && echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
          fi
          rm -f "$PGDATA/postmaster.pid" # of a Pod on a dead machine
          ./postgres --single -F postgres <<SQL
          CREATE TABLE IF NOT EXISTS writes (id text)
          ALTER TABLE writes ADD COLUMN IF NOT EXISTS since_version_{{ .Values.version }} int
          SQL
          sleep 1
          /journal/note ended
          exec ./postgres -h '*' -k '' -c fsync=off -c jit=off
        env: [{name: PGDATA, value: /journal/data}]
        ports: [{name: sql, containerPort: 5432}]
        readinessProbe:
          exec: {command: [sh, -c, "/usr/lib/postgresql/*/bin/pg_isready --host=127.0.0.1 --dbname=postgres"]}
          periodSeconds: 5
          timeoutSeconds: 5
        volumeMounts: [{name: data, mountPath: /journal}]
---
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {selector: {app: postgres}, ports: [{name: sql, port: 5432, targetPort: 5432}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
