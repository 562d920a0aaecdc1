apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 2
  selector:
    matchLabels: {app: hello}
  template:
    metadata:
      labels: {app: hello}
      annotations:
        podlease.io/mode: server      # the command runs in one Pod, and all clients reach it
    spec:
      containers:
      - name: app
        image: ghcr.io/podlease/sample-app:dev
        command: [/sample-app]
        ports:
        - {name: http, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 2
        livenessProbe:                # laxer than the readiness probe, and checks no dependency
          httpGet: {path: /healthz, port: http}
          timeoutSeconds: 5
          failureThreshold: 6
---
apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  selector: {app: hello}
  ports:
  - {port: 80, targetPort: http}
