# The app of release.yaml on each node.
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
kind: DaemonSet
metadata: {name: nginx}
spec:
  selector: {matchLabels: {app: nginx}}
  template:
    metadata:
      labels: {app: nginx}
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec, podlease.io/forward: http}
    spec:
      volumes: [{name: conf, configMap: {name: nginx}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [sh, -c, "sleep $DELAY; exec timeout $LIFE nginx -e stderr -c /conf/nginx.conf"]
        env: [{name: DELAY, value: "0"}, {name: LIFE, value: "9999"}]
        ports: [{name: http, containerPort: 8080}]
        volumeMounts: [{name: conf, mountPath: /conf}]
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {app: nginx}, ports: [{port: 80, targetPort: http}]}
