# Code generated from charts/podlease/templates/redis.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: v1
kind: Service
metadata:
  name: podlease-redis-default
  namespace: podlease-system
  labels:
    app.kubernetes.io/component: redis-default
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  clusterIP: None
  publishNotReadyAddresses: true # sidecars contact each node by name, ready or not
  selector:
    app.kubernetes.io/name: podlease
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/component: redis-default
  ports:
  - {name: redis, port: 6379, targetPort: redis, protocol: TCP}
  - {name: redis-tls, port: 6380, targetPort: redis-tls, protocol: TCP}
