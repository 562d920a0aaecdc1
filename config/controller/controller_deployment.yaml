# Code generated from charts/podlease/templates/controller.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: apps/v1
kind: Deployment
metadata:
  name: podlease-controller
  namespace: podlease-system
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: podlease
      app.kubernetes.io/instance: podlease
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/instance: podlease
        app.kubernetes.io/name: podlease
        app.kubernetes.io/part-of: podlease
        podlease.io/inject: "false"
    spec:
      serviceAccountName: podlease-controller
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: controller
        image: "ghcr.io/podlease/podlease-controller:dev"
        imagePullPolicy: IfNotPresent
        args:
        - --config=/etc/podlease/config.yaml
        - --webhook-listen=:9443
        - --metrics-listen=:8080
        - --health-listen=:8081
        - --drain=10s
        - --log-level=info
        - --log-format=json
        env:
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: GOMEMLIMIT
          value: 64MiB
        ports:
        - {name: webhook, containerPort: 9443, protocol: TCP}
        - {name: http-metrics, containerPort: 8080, protocol: TCP}
        - {name: health, containerPort: 8081, protocol: TCP}
        startupProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 1
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: health}
          periodSeconds: 10
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 2
          timeoutSeconds: 2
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
        - {name: config, mountPath: /etc/podlease, readOnly: true}
      volumes:
      - name: config
        configMap:
          name: podlease-controller
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: controller
                  app.kubernetes.io/instance: podlease
                  app.kubernetes.io/name: podlease
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      priorityClassName: podlease
