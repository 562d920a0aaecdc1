# The readiness-gated singleton of the recipes, with nginx as a quick app.
apiVersion: v1
kind: ConfigMap
metadata: {name: nginx}
data:
  nginx.conf: |
    daemon off; pid /tmp/pid; error_log stderr;
    events {}
    http { access_log off; server { listen 8080; return 200 "$hostname"; } }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx}
spec:
  replicas: 2
  minReadySeconds: 10
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: nginx}}
  template:
    metadata:
      labels: {app: nginx}
      annotations: {podlease.io/mode: worker, podlease.io/readiness: active}
    spec:
      volumes: [{name: conf, configMap: {name: nginx}}]
      containers:
      - name: app
        image: localhost/debian-apps:sigquit
        command: [nginx, -e, stderr, -c, /conf/nginx.conf]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2}
        volumeMounts: [{name: conf, mountPath: /conf}]
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {app: nginx}, ports: [{port: 80, targetPort: http}]}
