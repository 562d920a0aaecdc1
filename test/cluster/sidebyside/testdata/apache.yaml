# Apache with the STOPSIGNAL of its official image, SIGWINCH.
apiVersion: v1
kind: ConfigMap
metadata: {name: httpd}
data:
  index.html: hello
  httpd.conf: |
    LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
    LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
    LoadModule dir_module /usr/lib/apache2/modules/mod_dir.so
    ServerName httpd
    Listen 8080
    User nobody
    Group nogroup
    PidFile /tmp/pid
    ErrorLog /proc/self/fd/2
    DocumentRoot /conf
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: httpd}
spec:
  replicas: 2
  strategy: {type: Recreate}
  selector: {matchLabels: {app: httpd}}
  template:
    metadata:
      labels: {app: httpd}
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec}
    spec:
      volumes: [{name: conf, configMap: {name: httpd}}]
      containers:
      - name: app
        image: localhost/debian-apps:sigwinch
        command: [apache2, -d, /tmp, -f, /conf/httpd.conf, -DFOREGROUND]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2}
        volumeMounts: [{name: conf, mountPath: /conf}]
---
apiVersion: v1
kind: Service
metadata: {name: httpd}
spec: {selector: {app: httpd, podlease.io/role: active}, ports: [{port: 80, targetPort: http}]}
