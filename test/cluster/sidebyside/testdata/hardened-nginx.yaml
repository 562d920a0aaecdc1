# nginx in a container without the capability KILL: its master is root, and its worker is not. It has
# the stop signal of its official image, after which the worker finishes its requests.
# The access log is the journal. A request for /long writes to it for half a minute.
apiVersion: v1
kind: ConfigMap
metadata: {name: nginx}
data:
  nginx.conf: |
    load_module /usr/lib/nginx/modules/ngx_http_echo_module.so;
    daemon off;
    user nobody nogroup;
    pid /tmp/nginx.pid;
    error_log stderr;
    events {}
    http {
      log_format note '0s $hostname/$pid tick';
      access_log /journal/log note;
      log_subrequest on;
      client_body_temp_path /tmp/body;
      proxy_temp_path /tmp/proxy;
      fastcgi_temp_path /tmp/fastcgi;
      uwsgi_temp_path /tmp/uwsgi;
      scgi_temp_path /tmp/scgi;
      server {
        listen 8080;
        location / { return 200; }
        location /step { echo_sleep 2; }
        location /long {
          echo_foreach_split , 1,2,3,4,5,6,7,8,9,10,11,12,13,14,15;
          echo_location /step;
          echo_end;
        }
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx}
spec:
  replicas: 2
  selector: {matchLabels: {app: nginx}}
  template:
    metadata:
      labels: {app: nginx}
      annotations: {podlease.io/mode: server, podlease.io/stop-signal: QUIT, podlease.io/accept: volume/journal}
    spec:
      volumes: [{name: conf, configMap: {name: nginx}}, {name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:sigquit
        command: [nginx, -e, stderr, -c, /conf/nginx.conf]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2}
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL], add: [CHOWN, SETUID, SETGID]}
        volumeMounts: [{name: conf, mountPath: /conf}, {name: journal, mountPath: /journal}]
---
apiVersion: v1
kind: Service
metadata: {name: nginx}
spec: {selector: {app: nginx}, ports: [{port: 80, targetPort: http}]}
