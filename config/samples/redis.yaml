# Three independent Redis nodes: no replication, no Redis Cluster, no Sentinel. They keep
# nothing on disk. A restarted node grants no new lease until the quarantine is over.
apiVersion: v1
kind: Service
metadata:
  name: redis
spec:
  clusterIP: None # each Pod has its own name: redis-0.redis, redis-1.redis, redis-2.redis
  publishNotReadyAddresses: true
  selector:
    app: redis
  ports:
  - name: redis
    port: 6379
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
spec:
  serviceName: redis
  replicas: 3
  podManagementPolicy: Parallel # starts all Pods at once; updates still restart one at a time
  selector:
    matchLabels:
      app: redis
  template:
    metadata:
      labels:
        app: redis
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The loss of one Kubernetes node must leave a majority of the Redis nodes. On a cluster
      # with a single node, all three Pods still start.
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels:
            app: redis
      # The constraint above has replaced the scheduler's own preference for different zones.
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: redis
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: redis
        image: redis:7-alpine
        # noeviction, because every other policy can delete the lock. This sample has no
        # password: every client that reaches the port can take the lock.
        args: [--save, "", --appendonly, "no", --maxmemory, 48mb, --maxmemory-policy, noeviction, --protected-mode, "no"]
        ports:
        - name: redis
          containerPort: 6379
        # The Pod is Ready after a DNS cache of 30 s and the quarantine (31 s by default). An update
        # then restarts the next node only when this one grants leases again.
        readinessProbe:
          initialDelaySeconds: 70
          tcpSocket: {port: redis}
          periodSeconds: 2
        resources:
          requests: {cpu: 50m, memory: 64Mi}
          limits: {memory: 64Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
