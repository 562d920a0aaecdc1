# nginx with paths for several kinds of probes. The specs patch the Deployment before they apply it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: nginx
data:
  nginx.conf: |
    load_module /usr/lib/nginx/modules/ngx_http_echo_module.so;
    daemon off;
    pid /tmp/nginx.pid;
    error_log stderr;
    events {}
    http {
      access_log off;
      client_body_temp_path /tmp/body;
      proxy_temp_path /tmp/proxy;
      fastcgi_temp_path /tmp/fastcgi;
      uwsgi_temp_path /tmp/uwsgi;
      scgi_temp_path /tmp/scgi;
      server {
        listen 8080;
        location / { return 200 '{"name":"$hostname"}\n'; }
        location /healthz { if (-f /tmp/sick) { return 503; } return 200; }
        location /slow { echo_sleep 1.5; echo ok; }
        location /host { if ($host != shop.example) { return 400; } return 200; }
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  replicas: 2
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx}
      annotations:
        podlease.io/inject: "true"
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65534}
      containers:
      - name: app
        image: localhost/podlease-examples:dev
        command: [nginx, -e, stderr, -c, /config/nginx.conf]
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 2
        volumeMounts:
        - {name: config, mountPath: /config}
      volumes:
      - name: config
        configMap: {name: nginx}
---
apiVersion: v1
kind: Service
metadata:
  name: nginx
spec:
  selector: {app: nginx, podlease.io/role: active}
  ports:
  - {port: 80, targetPort: http}
