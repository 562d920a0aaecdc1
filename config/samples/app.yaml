apiVersion: v1
kind: ServiceAccount
metadata:
  name: orders
---
# This Service reaches only the active Pod, because the sidecar sets the role label.
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector:
    app: orders
    podlease.io/role: active
  ports:
  - name: http
    port: 80
    targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  selector:
    matchLabels:
      app: orders # not the role label, because its value changes
  template:
    metadata:
      labels:
        app: orders
        podlease.io/role: standby # the sidecar changes it
        podlease.io/inject: "false" # this manifest contains the sidecar, so the controller must not add one
    spec:
      serviceAccountName: orders
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: orders
              matchLabelKeys: [pod-template-hash]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
      - name: podlease
        image: ghcr.io/podlease/podlease-sidecar:dev
        restartPolicy: Always # a native sidecar: it starts before the app and ends after it
        args:
        - --lock=podlease-sample/orders
        - --redis=redis-0.redis:6379,redis-1.redis:6379,redis-2.redis:6379
        - --native-sidecar
        - --podinfo-dir=/etc/podinfo
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: POD_UID
          valueFrom: {fieldRef: {fieldPath: metadata.uid}}
        ports:
        - name: podlease
          containerPort: 8484
        # The app starts when this probe succeeds. It therefore checks the sidecar, not Redis.
        startupProbe:
          httpGet: {path: /livez, port: podlease}
          periodSeconds: 1
          failureThreshold: 30
        # Ready means that the Pod can become active. The role label says which Pod is active.
        readinessProbe:
          httpGet: {path: /readyz, port: podlease}
          periodSeconds: 2
        livenessProbe:
          httpGet: {path: /livez, port: podlease}
          periodSeconds: 10
          failureThreshold: 6
        lifecycle:
          preStop: # runs when the Pod is deleted; the sidecar gets SIGTERM only after the app has ended
            exec:
              command: [/podlease-sidecar, drain]
        resources:
          requests: {cpu: 100m, memory: 32Mi}
          limits: {cpu: 100m, memory: 32Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: podinfo
          mountPath: /etc/podinfo
          readOnly: true
      containers:
      - name: app
        image: ghcr.io/podlease/sample-app:dev
        env:
        - name: PODLEASE_URL
          value: http://127.0.0.1:8484
        ports:
        - name: http
          containerPort: 8080
        readinessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 2
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          timeoutSeconds: 5
          failureThreshold: 6
        resources:
          requests: {cpu: 50m, memory: 32Mi}
          limits: {memory: 32Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
      volumes:
      - name: podinfo
        downwardAPI:
          items:
          - path: annotations
            fieldRef: {fieldPath: metadata.annotations}
          - path: labels
            fieldRef: {fieldPath: metadata.labels}
