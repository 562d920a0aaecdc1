# Two workloads of which only the active Pod is Ready, and an object in a later wave.
{{- define "pods"}}
  replicas: 2
  selector:
    matchLabels: {app: {{.}}}
  template:
    metadata:
      labels: {app: {{.}}}
      annotations: {podlease.io/inject: "true", podlease.io/readiness: {{.}}}
{{- end}}
{{- define "app"}}
    spec:
      terminationGracePeriodSeconds: 3
      containers:
      - name: app
        image: localhost/busybox:local
        command: [sh, -c, "trap exit TERM; echo {{.}} >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait"]
{{- end}}
{{- define "service"}}
---
apiVersion: v1
kind: Service
metadata: {name: {{.}}}
spec:
  selector: {app: {{.}}}
  ports: [{port: 80, targetPort: 8080}]
---
{{- end}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: gate}
spec:
  podManagementPolicy: Parallel
  {{- template "pods" "gate"}}{{template "app" .}}{{template "service" "gate"}}
apiVersion: apps/v1
kind: Deployment
metadata: {name: active}
spec:
  strategy:
    rollingUpdate: {maxUnavailable: 1}
  {{- template "pods" "active"}}{{template "app" .}}{{template "service" "active"}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: later
  annotations: {argocd.argoproj.io/sync-wave: "1"}
data: {version: {{.}}}
