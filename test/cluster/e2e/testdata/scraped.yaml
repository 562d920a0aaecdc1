# A server that has its metrics at a forwarded port and at a port of their own, and a Pod without podlease.
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  replicas: 2
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
      annotations: {podlease.io/mode: server, prometheus.io/scrape: "true", prometheus.io/port: "9090"}
    spec:
      containers:
      - name: app
        image: busybox:1.37
        command:
        - sh
        - -c
        - |
          echo "app_info{writer=\"$HOSTNAME\"} 1" >/tmp/metrics.txt
          httpd -f -p 9090 -h /tmp &
          exec httpd -f -p 8080 -h /tmp
        ports: [{name: http, containerPort: 8080}, {name: metrics, containerPort: 9090}]
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders}
  ports: [{name: http, port: 80, targetPort: http}, {name: metrics, port: 9090, targetPort: metrics}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: plain}
spec:
  selector:
    matchLabels: {app: plain}
  template:
    metadata:
      labels: {app: plain}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9090"}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: app
        image: busybox:1.37
        command: [sh, -c, 'echo "app_info{writer=\"plain\"} 1" >/tmp/metrics.txt; exec httpd -f -p 9090 -h /tmp']
        ports: [{name: metrics, containerPort: 9090}]
