# Gunicorn answers /N after N seconds. It listens at once, but needs START seconds to load the app.
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  web.py: |
    import os
    import time
    from collections.abc import Callable

    time.sleep(float(os.environ.get("START", "0")))


    def app(environ: dict[str, str], start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
        time.sleep(float(environ["PATH_INFO"][1:] or "0"))
        start_response("200 OK", [("Content-Length", "2")])
        return [b"ok"]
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
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec}
    spec:
      volumes: [{name: app, configMap: {name: web}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [gunicorn, --chdir=/app, --bind=:8080, --workers=3, --timeout=60, "web:app"]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2}
        volumeMounts: [{name: app, mountPath: /app}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web, podlease.io/role: active}, ports: [{port: 80, targetPort: http}]}
