apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/inject: "true"
    podlease.io/lock: shop/orders
    podlease.io/lock-paused: "true"
    podlease.io/on-loss: exec
    podlease.io/paused: "true"
    podlease.io/priority: "-7"
    podlease.io/status: '{"version":"40152bb","image":"ghcr.io/podlease/podlease-sidecar:pinned-40152bb","lock":"shop/orders","quorum":"default","fencing":"redis","app":"app","pod":"orders-7db499748b-","written":"23642f85
      8e2361e9 34bb2f8c e43e3ba d1ea09e c8a63ffd 15307e11 79e121e7 2890bb88 29497c09
      8a202893 b734bd47 27f98ea6"}'
  creationTimestamp: "2027-01-04T21:15:54Z"
  generateName: orders-7db499748b-
  generation: 1
  labels:
    app: orders
    pod-template-hash: 7db499748b
    podlease.io/injected: "true"
    podlease.io/role: standby
  name: orders-7db499748b-4xl2v
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: orders-7db499748b
    uid: 3091f7f4-ea12-4103-a239-b2eed2b95917
  resourceVersion: "1574"
  uid: 32b4c9a9-9984-4a80-802c-7fd0ff6039ed
spec:
  containers:
  - command:
    - /run/podlease/podlease
    - exec
    - --sidecar=http://127.0.0.1:8484
    - --wait=forever
    - --
    - sleep
    - "3600"
    env:
    - name: PODLEASE_URL
      value: http://127.0.0.1:8484
    image: busybox:1.37
    imagePullPolicy: IfNotPresent
    name: app
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-z6x56
      readOnly: true
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - command:
    - /podlease-exec
    - install
    - /run/podlease/podlease
    image: ghcr.io/podlease/podlease:40152bb
    imagePullPolicy: IfNotPresent
    name: podlease-install
    resources:
      limits:
        cpu: 100m
        memory: 64Mi
      requests:
        cpu: 100m
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile:
        type: RuntimeDefault
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-z6x56
      readOnly: true
  - args:
    - --lock=shop/orders
    - --redis=podlease-redis-default-0.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-1.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-2.podlease-redis-default.podlease-system.svc:6379
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --require-command
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
    - --quarantine=11s
    - --priority=-7
    command:
    - /podlease-sidecar
    env:
    - name: POD_NAME
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.name
    - name: POD_NAMESPACE
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.namespace
    - name: POD_UID
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.uid
    - name: PODLEASE_LISTEN
      value: :8484
    - name: PODLEASE_CONTROL_LISTEN
      value: 127.0.0.1:8485
    - name: PODLEASE_INJECTED
      value: "true"
    - name: GOMEMLIMIT
      value: "60397974"
    image: ghcr.io/podlease/podlease-sidecar:pinned-40152bb
    imagePullPolicy: IfNotPresent
    lifecycle:
      preStop:
        exec:
          command:
          - /podlease-sidecar
          - retire
    livenessProbe:
      failureThreshold: 3
      httpGet:
        path: /livez
        port: podlease
        scheme: HTTP
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 1
    name: podlease
    ports:
    - containerPort: 8484
      name: podlease
      protocol: TCP
    readinessProbe:
      failureThreshold: 3
      httpGet:
        path: /readyz
        port: podlease
        scheme: HTTP
      periodSeconds: 1
      successThreshold: 1
      timeoutSeconds: 1
    resources:
      limits:
        cpu: 100m
        memory: 64Mi
      requests:
        cpu: 100m
        memory: 64Mi
    restartPolicy: Always
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
      runAsNonRoot: true
      seccompProfile:
        type: RuntimeDefault
    startupProbe:
      failureThreshold: 60
      httpGet:
        path: /livez
        port: podlease
        scheme: HTTP
      periodSeconds: 1
      successThreshold: 1
      timeoutSeconds: 1
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: podlease-token
      readOnly: true
    - mountPath: /etc/podlease/podinfo
      name: podlease-info
      readOnly: true
    - mountPath: /etc/podlease/redis
      name: podlease-redis
      readOnly: true
  nodeName: node2
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  readinessGates:
  - conditionType: podlease.io/command-works
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 10
  tolerations:
  - effect: NoExecute
    key: node.kubernetes.io/not-ready
    operator: Exists
    tolerationSeconds: 300
  - effect: NoExecute
    key: node.kubernetes.io/unreachable
    operator: Exists
    tolerationSeconds: 300
  volumes:
  - name: kube-api-access-z6x56
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          expirationSeconds: 3607
          path: token
      - configMap:
          items:
          - key: ca.crt
            path: ca.crt
          name: kube-root-ca.crt
      - downwardAPI:
          items:
          - fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
            path: namespace
  - name: podlease-token
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          expirationSeconds: 3600
          path: token
      - configMap:
          items:
          - key: ca.crt
            path: ca.crt
          name: kube-root-ca.crt
      - downwardAPI:
          items:
          - fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
            path: namespace
  - downwardAPI:
      defaultMode: 420
      items:
      - fieldRef:
          apiVersion: v1
          fieldPath: metadata.annotations
        path: annotations
      - fieldRef:
          apiVersion: v1
          fieldPath: metadata.labels
        path: labels
    name: podlease-info
  - name: podlease-redis
    secret:
      defaultMode: 420
      secretName: podlease-default
  - emptyDir: {}
    name: podlease-tool
status:
  conditions:
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:06Z"
    reason: Standby
    status: "False"
    type: podlease.io/active
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:06Z"
    reason: CommandNotTried
    status: "False"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:15:56Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:15:58Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:08Z"
    message: the status of pod readiness gate "podlease.io/command-works" is not "True",
      but False
    observedGeneration: 1
    reason: ReadinessGatesNotReady
    status: "False"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:00Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:15:54Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://7f90c8a6c05ffe8f8c15d1d74a1cd1c674565ecb30ecdca911e2a67cd484a1c2
    image: docker.io/library/busybox:1.37
    imageID: sha256:32d93a0c6f89781812e22cdd06db2d42ac2113c781a46a7616749dc04f2a630b
    lastState: {}
    name: app
    ready: true
    resources: {}
    restartCount: 0
    started: true
    state:
      running:
        startedAt: "2027-01-04T21:15:58Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-z6x56
      readOnly: true
      recursiveReadOnly: Disabled
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
      recursiveReadOnly: Disabled
  hostIP: 10.250.0.12
  hostIPs:
  - ip: 10.250.0.12
  initContainerStatuses:
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://afe07d3ab14af4ca47f4184d15ff11b761b800617fbe5879e4e94e557515cd72
    image: ghcr.io/podlease/podlease:40152bb
    imageID: sha256:d5254ebe8250b6bc0da731d7eef6c81b14549f4b8f67b6da74eb2bc71b469eae
    lastState: {}
    name: podlease-install
    ready: true
    resources:
      limits:
        cpu: 100m
        memory: 64Mi
      requests:
        cpu: 100m
        memory: 64Mi
    restartCount: 0
    started: false
    state:
      terminated:
        containerID: containerd://afe07d3ab14af4ca47f4184d15ff11b761b800617fbe5879e4e94e557515cd72
        exitCode: 0
        finishedAt: "2027-01-04T21:15:55Z"
        reason: Completed
        startedAt: "2027-01-04T21:15:55Z"
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-z6x56
      readOnly: true
      recursiveReadOnly: Disabled
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://02c935c7a09ba5812e97154a4b3146a510f5cd422566181c0ad7993919e6c5bd
    image: ghcr.io/podlease/podlease-sidecar:pinned-40152bb
    imageID: sha256:49b49521ba3a27a1dcc526272fac682368b93101e1697991503c6b511ececd1d
    lastState: {}
    name: podlease
    ready: true
    resources:
      limits:
        cpu: 100m
        memory: 64Mi
      requests:
        cpu: 100m
        memory: 64Mi
    restartCount: 0
    started: true
    state:
      running:
        startedAt: "2027-01-04T21:15:56Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: podlease-token
      readOnly: true
      recursiveReadOnly: Disabled
    - mountPath: /etc/podlease/podinfo
      name: podlease-info
      readOnly: true
      recursiveReadOnly: Disabled
    - mountPath: /etc/podlease/redis
      name: podlease-redis
      readOnly: true
      recursiveReadOnly: Disabled
  observedGeneration: 1
  phase: Running
  podIP: 10.244.2.9
  podIPs:
  - ip: 10.244.2.9
  qosClass: Burstable
  startTime: "2027-01-04T21:15:54Z"
