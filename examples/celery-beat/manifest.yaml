apiVersion: v1
kind: ConfigMap
metadata:
  name: tasks
data:
  tasks.py: |
    import socket

    from celery import Celery

    app = Celery("tasks", broker="redis://broker")
    app.conf.broker_transport_options = {"socket_connect_timeout": 5, "socket_timeout": 10}
    app.conf.beat_schedule = {
        "tick": {"task": "tasks.tick", "schedule": 1.0, "args": [socket.gethostname()]},
    }


    @app.task
    def tick(scheduler: str) -> None:
        print(f"tick from {scheduler}")
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: beat
spec:
  replicas: 2
  selector:
    matchLabels: {app: beat}
  template:
    metadata:
      labels: {app: beat}
      annotations:
        podlease.io/mode: worker
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: beat}}
              matchLabelKeys: [pod-template-hash]
      securityContext: {runAsNonRoot: true, runAsUser: 65534}
      containers:
      - name: beat
        image: localhost/podlease-examples:dev
        command: [celery, --workdir=/config, --app=tasks, beat, --schedule=/tmp/schedule, --loglevel=info]
        volumeMounts:
        - {name: config, mountPath: /config}
      volumes:
      - name: config
        configMap: {name: tasks}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 1
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65534}
      containers:
      - name: worker
        image: localhost/podlease-examples:dev
        command: [celery, --workdir=/config, --app=tasks, worker, --pool=solo]
        volumeMounts:
        - {name: config, mountPath: /config}
      volumes:
      - name: config
        configMap: {name: tasks}
---
# Celery's queue. podlease does not use this Redis server.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: broker
spec:
  replicas: 1
  selector:
    matchLabels: {app: broker}
  template:
    metadata:
      labels: {app: broker}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 65534}
      containers:
      - name: redis
        image: docker.io/library/redis:7-alpine
        command: [redis-server, --save, "", --protected-mode, "no"]
---
apiVersion: v1
kind: Service
metadata:
  name: broker
spec:
  selector: {app: broker}
  ports:
  - {port: 6379, targetPort: 6379}
