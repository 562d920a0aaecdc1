# PostgreSQL with the STOPSIGNAL of its official image, SIGINT. All Pods share one data folder.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres}
spec:
  replicas: 1
  selector: {matchLabels: {app: postgres}}
  template:
    metadata:
      labels: {app: postgres}
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec, podlease.io/accept: volume/journal}
    spec:
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:sigint
        command:
        - sh
        - -c
        - |
          cd /usr/lib/postgresql/*/bin
          if [ ! -d "$PGDATA" ]; then
            ./initdb --no-sync --auth=trust && echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
          fi
          exec ./postgres -h '*' -k '' -c fsync=off -c jit=off 2>>/journal/postgres.log
        env: [{name: PGDATA, value: /journal/data}]
        ports: [{name: sql, containerPort: 5432}]
        readinessProbe:
          exec: {command: [sh, -c, "/usr/lib/postgresql/*/bin/pg_isready --host=127.0.0.1 --dbname=postgres"]}
          periodSeconds: 2
          timeoutSeconds: 2
        volumeMounts: [{name: journal, mountPath: /journal}]
---
apiVersion: v1
kind: Service
metadata: {name: postgres}
spec: {selector: {app: postgres, podlease.io/role: active}, ports: [{port: 5432, targetPort: sql}]}
