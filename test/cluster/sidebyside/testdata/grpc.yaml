# A gRPC server whose calls take as many seconds as their first byte says.
# At SIGTERM it sends GOAWAY, and finishes them.
apiVersion: v1
kind: ConfigMap
metadata: {name: clock}
data:
  clock.py: |
    import concurrent.futures
    import signal
    import time

    import grpc


    def sleep(request: bytes, context: grpc.ServicerContext) -> bytes:
        time.sleep(request[0])
        return request


    methods = grpc.method_handlers_generic_handler("Clock", {"Sleep": grpc.unary_unary_rpc_method_handler(sleep)})
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(100), [methods])
    server.add_insecure_port("0.0.0.0:8080")
    server.start()
    signal.sigwait({signal.SIGTERM})
    server.stop(20).wait()
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: clock}
spec:
  replicas: 2
  selector: {matchLabels: {app: clock}}
  template:
    metadata:
      labels: {app: clock}
      annotations: {podlease.io/mode: server}
    spec:
      volumes: [{name: app, configMap: {name: clock}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [python3, /app/clock.py]
        ports: [{name: grpc, containerPort: 8080}]
        readinessProbe: {tcpSocket: {port: grpc}, periodSeconds: 2}
        volumeMounts: [{name: app, mountPath: /app}]
---
apiVersion: v1
kind: Service
metadata: {name: clock}
spec: {selector: {app: clock}, ports: [{port: 80, targetPort: grpc}]}
