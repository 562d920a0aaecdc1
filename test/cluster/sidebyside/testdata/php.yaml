# nginx in front of php-fpm. The probes of nginx need the app.
apiVersion: v1
kind: ConfigMap
metadata: {name: site}
data:
  index.php: <?php echo gethostname();
  fpm.conf: |
    [global]
    error_log = /proc/self/fd/2
    [www]
    user = nobody
    group = nogroup
    listen = 127.0.0.1:9000
    pm = static
    pm.max_children = 2
  nginx.conf: |
    daemon off; pid /tmp/pid; error_log stderr crit;
    events {}
    http { access_log off; server { listen 8080;
      location / { fastcgi_pass 127.0.0.1:9000; fastcgi_param REQUEST_METHOD GET; fastcgi_param SCRIPT_FILENAME /site/index.php; } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  replicas: 2
  selector: {matchLabels: {app: site}}
  template:
    metadata:
      labels: {app: site}
      annotations:
        podlease.io/inject: "true"
        podlease.io/on-loss: exec
        podlease.io/app-container: php
        podlease.io/forward: http
        podlease.io/accept: container/nginx
    spec:
      volumes: [{name: site, configMap: {name: site}}]
      containers:
      - name: php
        image: localhost/debian-apps:1
        command: [sh, -c, 'exec /usr/sbin/php-fpm[0-9]* -n -F -y /site/fpm.conf']
        volumeMounts: [{name: site, mountPath: /site}]
      - name: nginx
        image: localhost/debian-apps:1
        command: [nginx, -e, stderr, -c, /site/nginx.conf]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}}
        livenessProbe: {httpGet: {port: http}}
        volumeMounts: [{name: site, mountPath: /site}]
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec: {selector: {app: site}, ports: [{port: 80, targetPort: http}]}
