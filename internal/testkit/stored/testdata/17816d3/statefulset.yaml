# Source: podlease/templates/redis.yaml
# Independent nodes: no replication, no cluster. A majority of them makes a lease.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-redis-default
  namespace: podlease-system
  labels:
    app.kubernetes.io/name: podlease
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/part-of: podlease
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: podlease-0.1.0
    app.kubernetes.io/component: redis-default
  annotations:
    helm.sh/resource-policy: keep
spec:
  serviceName: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-redis-default
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 35
  selector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/instance: podlease
      app.kubernetes.io/component: redis-default
  template:
    metadata:
      labels:
        app.kubernetes.io/name: podlease
        app.kubernetes.io/instance: podlease
        app.kubernetes.io/component: redis-default
        app.kubernetes.io/part-of: podlease
        podlease.io/inject: "false"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        fsGroup: 999
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: podlease
                  app.kubernetes.io/instance: podlease
                  app.kubernetes.io/component: redis-default
      containers:
      - name: redis
        image: "docker.io/library/redis:7.4"
        imagePullPolicy: IfNotPresent
        command: ["redis-server"]
        args:
        - --port
        - "6379"
        - --dir
        - /data
        - --aclfile
        - /etc/redis-acl/users.acl
        - --protected-mode
        - "no" # the default user is off
        - --maxmemory-policy
        - noeviction
        - --save
        - ""
        - --appendonly
        - "no"
        ports:
        - {name: redis, containerPort: 6379, protocol: TCP}
        startupProbe:
          tcpSocket: {port: redis}
          periodSeconds: 1
          failureThreshold: 60
        readinessProbe:
          tcpSocket: {port: redis}
          periodSeconds: 2
        livenessProbe:
          tcpSocket: {port: redis}
          periodSeconds: 10
          failureThreshold: 6
        resources:
          limits:
            memory: 64Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: acl, mountPath: /etc/redis-acl, readOnly: true}
      volumes:
      - name: acl # made by the controller
        secret:
          secretName: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-redis-default-acl
      - name: data
        emptyDir: {}
