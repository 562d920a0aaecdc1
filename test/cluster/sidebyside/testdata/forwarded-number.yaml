# Python's HTTP server behind a Service that has the port's number. It begins to listen after START
# seconds. At SIGTERM it closes its listener, and then needs STOP seconds for its background work.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations: {podlease.io/mode: server}
    spec:
      containers:
      - name: app
        image: localhost/debian-apps:1
        command:
        - python3
        - -c
        - |
          import http.server, os, signal, socketserver, threading, time
          time.sleep(float(os.environ.get("START", "0")))
          socketserver.TCPServer.allow_reuse_address = True
          with socketserver.ThreadingTCPServer(("", 8080), http.server.SimpleHTTPRequestHandler) as server:
              signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
              server.serve_forever(0.01)
          time.sleep(float(os.environ.get("STOP", "0")))
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2}
        lifecycle: {preStop: {sleep: {seconds: 5}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
