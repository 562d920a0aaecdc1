# A server behind the forwarder, which answers /N after N seconds. At SIGTERM it finishes its requests,
# or with ABRUPT, it exits at once.
# It begins to listen after START seconds, and then answers 503 for WARM seconds. With BACKLOG, it
# serves one request at a time, and has a listen queue of that length.
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  web.py: |
    import http.server
    import os
    import signal
    import threading
    import time

    time.sleep(float(os.environ.get("START", "0")))
    ready = time.monotonic() + float(os.environ.get("WARM", "0"))


    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status = 200 if time.monotonic() > ready else 503
            time.sleep(float(self.path[1:] or "0"))
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *args: object) -> None:
            pass


    Server = http.server.HTTPServer if "BACKLOG" in os.environ else http.server.ThreadingHTTPServer
    Server.request_queue_size = int(os.environ.get("BACKLOG", "128"))
    Server.daemon_threads = False
    Server.server_bind = http.server.socketserver.TCPServer.server_bind  # without a look-up in DNS
    with Server(("", 8080), Handler) as server:
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        if "ABRUPT" in os.environ:
            signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
        server.serve_forever(0.01)
---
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
      volumes: [{name: app, configMap: {name: web}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [python3, /app/web.py]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}, periodSeconds: 2}
        volumeMounts: [{name: app, mountPath: /app}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}
