# A Celery worker with a pool of one process. A producer sends two short tasks a second, and a long
# one when the file /journal/job appears, which holds its length in seconds.
apiVersion: v1
kind: ConfigMap
metadata: {name: tasks}
data:
  tasks.py: |
    import pathlib
    import subprocess
    import time

    import celery

    app = celery.Celery(broker="redis://broker")


    @app.task(name="tick")
    def tick() -> None:
        subprocess.run(["/journal/note", "tick"], check=True)


    @app.task(name="job")
    def job(seconds: float) -> None:
        subprocess.run(["/journal/note", "began"], check=True)
        time.sleep(seconds)
        subprocess.run(["/journal/note", "ended"], check=True)


    if __name__ == "__main__":
        app.conf.broker_url = "redis://127.0.0.1"
        order = pathlib.Path("/journal/job")
        while True:
            time.sleep(0.5)
            tick.delay()
            if order.exists():
                job.delay(float(order.read_text()))
                order.unlink()
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: broker}
spec:
  selector: {matchLabels: {app: broker}}
  template:
    metadata:
      labels: {app: broker}
    spec:
      volumes: [{name: tasks, configMap: {name: tasks}}, {name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: redis
        image: docker.io/library/redis:7-alpine
        command: [redis-server, --protected-mode, "no", --save, ""]
      - name: producer
        image: localhost/debian-apps:1
        command: [python3, /app/tasks.py]
        volumeMounts: [{name: tasks, mountPath: /app}, {name: journal, mountPath: /journal}]
---
apiVersion: v1
kind: Service
metadata: {name: broker}
spec: {selector: {app: broker}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  replicas: 1
  selector: {matchLabels: {app: worker}}
  template:
    metadata:
      labels: {app: worker}
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec, podlease.io/accept: volume/journal}
    spec:
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: tasks, configMap: {name: tasks}}, {name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        workingDir: /app
        command: [python3, -m, celery, -A, tasks, worker, --concurrency=1, --without-mingle, --without-gossip]
        volumeMounts: [{name: tasks, mountPath: /app}, {name: journal, mountPath: /journal}]
