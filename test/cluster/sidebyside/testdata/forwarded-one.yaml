# One nginx behind the forwarder. Its replacement starts only after its end.
apiVersion: v1
kind: ConfigMap
metadata: {name: one}
data:
  nginx.conf: |
    daemon off; pid /tmp/pid; error_log stderr;
    events {}
    http { access_log off; server { listen 8080; return 200 "$hostname"; } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: one}
spec:
  replicas: 1
  selector: {matchLabels: {app: one}}
  template:
    metadata:
      labels: {app: one}
      annotations: {podlease.io/mode: server}
    spec:
      volumes: [{name: conf, configMap: {name: one}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [nginx, -e, stderr, -c, /conf/nginx.conf]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2}
        volumeMounts: [{name: conf, mountPath: /conf}]
---
apiVersion: v1
kind: Service
metadata: {name: one}
spec: {selector: {app: one}, ports: [{port: 80, targetPort: http}]}
