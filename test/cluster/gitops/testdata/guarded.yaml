# A server without podlease, which only the namespace frontend may reach.
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
      - name: app
        image: localhost/busybox:local
        command: [sh, -c, 'trap exit TERM; echo "$HOSTNAME" >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait']
        ports: [{name: http, containerPort: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders}
  ports: [{port: 80, targetPort: {{.TargetPort}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: orders}
spec:
  podSelector: {matchLabels: {app: orders}}
  ingress:
  - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: frontend}}}]
    ports: [{port: {{.PolicyPort}}}]
  - ports: [{port: 8484}]
