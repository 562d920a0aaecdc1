# Code generated from charts/podlease/templates/redis.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Independent Redis nodes, without replication. A candidate needs the votes of a majority.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: podlease-redis-default
  namespace: podlease-system
  labels:
    app.kubernetes.io/component: redis-default
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
  annotations:
    podlease.io/spread: "true"
spec:
  serviceName: podlease-redis-default
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 0 # see the readiness probe; an update may replace all Pods within this time at once
  selector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/instance: podlease
      app.kubernetes.io/component: redis-default
  template:
    metadata:
      labels:
        app.kubernetes.io/component: redis-default
        app.kubernetes.io/instance: podlease
        app.kubernetes.io/name: podlease
        app.kubernetes.io/part-of: podlease
        podlease.io/inject: "false"
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 35
      securityContext:
        fsGroup: 999
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      priorityClassName: podlease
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
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: redis-default
            app.kubernetes.io/instance: podlease
            app.kubernetes.io/name: podlease
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      nodeSelector:
        kubernetes.io/os: linux
      containers:
      - name: redis
        image: "docker.io/library/redis:8.8"
        imagePullPolicy: IfNotPresent
        command: ["redis-server"]
        args: [
          --dir, /data, --save, "",
          --appendonly, "no",
          --protected-mode, "no", --aclfile, /etc/redis-acl/users.acl, # the file turns the default user off
          --port, "6379",
          --tls-port, "6380", --tls-auth-clients, "no",
          --tls-cert-file, /etc/redis-tls/tls.crt, --tls-key-file, /etc/redis-tls/tls.key,
          # These limits keep the locks, and the memory below the Pod's limit, while clients flood the node.
          --maxmemory, 44mb, --maxmemory-policy, noeviction,
          --maxmemory-clients, 28mb, --maxclients, "560",
          --proto-max-bulk-len, 1mb, --client-query-buffer-limit, 1mb,
          --client-output-buffer-limit, pubsub, 256kb, 64kb, "10",
          --busy-reply-threshold, "0"] # see the liveness probe
        ports:
        - {name: redis, containerPort: 6379, protocol: TCP}
        - {name: redis-tls, containerPort: 6380, protocol: TCP}
        startupProbe:
          tcpSocket: {port: redis}
          periodSeconds: 1
          failureThreshold: 60
        # The Pod is Ready when its quarantine is over. Updates and evictions of other Pods wait for that.
        readinessProbe:
          tcpSocket: {port: redis}
          initialDelaySeconds: 45
          periodSeconds: 2
        # Every reply is good, even an error such as a full node's. While a script blocks a node, it does not
        # reply, because busy-reply-threshold is 0, and it ignores SIGTERM.
        livenessProbe:
          exec:
            command: [redis-cli, -p, "6379", PING]
          # At either port, the probe waits behind the sidecars' handshakes. A restart would begin that queue anew.
          periodSeconds: 20
          timeoutSeconds: 95
          failureThreshold: 2
          terminationGracePeriodSeconds: 1
        # The node keeps serving until the sidecars count the one that was replaced before it.
        lifecycle:
          preStop:
            sleep: {seconds: 25}
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: acl, mountPath: /etc/redis-acl, readOnly: true}
        - {name: tls, mountPath: /etc/redis-tls, readOnly: true}
      volumes:
      - name: acl # the controller creates this Secret
        secret:
          secretName: podlease-redis-default-acl
      - name: tls # the controller creates this Secret
        secret:
          secretName: podlease-redis-default-tls
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
      - name: data
        emptyDir: {}
