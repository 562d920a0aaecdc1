# An app that works as soon as its command starts.
apiVersion: apps/v1
kind: Deployment
metadata: {name: app}
spec:
  replicas: 1
  selector: {matchLabels: {app: app}}
  template:
    metadata:
      labels: {app: app}
      annotations: {podlease.io/inject: "true", podlease.io/accept: volume/journal}
    spec:
      volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [sh, -c, "trap exit TERM; /journal/note tick; busybox httpd -f -p 8080 & wait"]
        ports: [{name: http, containerPort: 8080}]
        volumeMounts: [{name: journal, mountPath: /journal}]
