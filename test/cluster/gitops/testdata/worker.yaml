# The command of each Pod appends its name and its fencing token to one file, and serves its name.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
  annotations: {argocd.argoproj.io/sync-wave: "{{.Wave}}"}
spec:
  replicas: 3
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
      annotations:
        podlease.io/inject: "true"
        podlease.io/on-loss: exec
        podlease.io/accept: volume/journal
        {{- if .Forward}}
        podlease.io/forward: http
        podlease.io/forward-cpu: 100m
        {{- end}}
    spec:
      terminationGracePeriodSeconds: 5
      containers:
      - name: app
        image: localhost/busybox:local
        command:
        - sh
        - -c
        - |
          trap exit TERM
          echo "$HOSTNAME" >/tmp/index.html
          httpd -f -p 8080 -h /tmp &
          while :; do /journal/note tick; sleep 0.25; done
        ports: [{name: http, containerPort: 8080}]
        volumeMounts: [{name: journal, mountPath: /journal}]
      volumes: [{name: journal, hostPath: {path: {{.Journal.Dir}}}}]
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders{{if not .Forward}}, podlease.io/role: active{{end}}}
  ports: [{port: 80, targetPort: http}]
