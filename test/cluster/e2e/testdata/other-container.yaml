apiVersion: v1
kind: Service
metadata: {name: site}
spec:
  selector: {app: site}
  ports: [{port: 80, targetPort: http}]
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
      annotations: {podlease.io/mode: server, podlease.io/app-container: app, podlease.io/accept: container/proxy}
    spec:
      containers:
      - name: app
        image: ghcr.io/podlease/sample-app:dev
        command: [/sample-app, work, 1h]
        ports: [{name: http, containerPort: 8080}]
      - name: proxy # exits if the port is taken
        image: ghcr.io/podlease/sample-app:dev
