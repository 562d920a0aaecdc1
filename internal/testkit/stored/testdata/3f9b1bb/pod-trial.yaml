apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    controller.kubernetes.io/pod-deletion-cost: "2147483647"
    podlease.io/active-since: "2027-01-04T21:18:17.874Z"
    podlease.io/fencing-token: "1799097497874180"
    podlease.io/lock: shop/billing
    podlease.io/mode: worker
    podlease.io/on-loss: exec
    podlease.io/status: '{"version":"3f9b1bb","image":"ghcr.io/podlease/podlease-sidecar:pinned-3f9b1bb","lock":"shop/billing","quorum":"default","fencing":"redis","mode":"worker","app":"app","verdicts":{"always":"app"},"pod":"billing-6f974564f6-","written":"26a4a620
      8e2361e9 34bb2f8c e43e3ba d1ea09e 876e0cdf 15307e11 79e121e7 2890bb88 29497c09
      8a202893 b734bd47 28289c16"}'
    podlease.io/step-down: now
    podlease.io/trial: '{"interruptions":["TermEnded"]}'
  creationTimestamp: "2027-01-04T21:17:53Z"
  generateName: billing-6f974564f6-
  generation: 1
  labels:
    app: billing
    pod-template-hash: 6f974564f6
    podlease.io/injected: "true"
    podlease.io/lock-hash: fb8b75c6258f8e13
    podlease.io/nodes-hash: 0d4caad38f83c77a
    podlease.io/role: active
  name: billing-6f974564f6-pxzs2
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: billing-6f974564f6
    uid: 8c739f83-d8c0-44ed-8320-4c3d057b4b72
  resourceVersion: "2571"
  uid: 81a7931a-bde1-4a4d-85d6-1260e9141660
spec:
  containers:
  - command:
    - /run/podlease/podlease
    - exec
    - --sidecar=http://127.0.0.1:8484
    - --wait=forever
    - --
    - sleep
    - "3601"
    env:
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    - name: PODLEASE_URL
      value: http://127.0.0.1:8484
    image: busybox:1.37
    imagePullPolicy: IfNotPresent
    name: app
    resources: {}
    startupProbe:
      exec:
        command:
        - /run/podlease/podlease
        - exec
        - probe
        - --timeout=1s
        - --grace=0s
        - tcp://127.0.0.1:1
      failureThreshold: 200
      periodSeconds: 2
      successThreshold: 1
      timeoutSeconds: 2
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-7d2qj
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
    image: ghcr.io/podlease/podlease:3f9b1bb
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
      name: kube-api-access-7d2qj
      readOnly: true
  - args:
    - --lock=shop/billing
    - --redis=podlease-redis-default-0.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-1.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-2.podlease-redis-default.podlease-system.svc:6379
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --require-command
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
    - --quarantine=11s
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
    - name: PODLEASE_GRACE_PERIOD
      value: 10s
    - name: PODLEASE_APP_PROBE
      value: '{"startupSeconds":400}'
    - name: PODLEASE_POD_PROBES
      value: '[{"container":"app","kind":"startup","url":"tcp://127.0.0.1:1","periodSeconds":2,"successThreshold":1,"failureThreshold":200,"startupSeconds":400}]'
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    image: ghcr.io/podlease/podlease-sidecar:pinned-3f9b1bb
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
  - name: kube-api-access-7d2qj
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
    lastTransitionTime: "2027-01-04T21:18:17Z"
    reason: AppNotReady
    status: "True"
    type: podlease.io/active
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:53Z"
    reason: CommandOnTrial
    status: "False"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:54Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:56Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:53Z"
    message: the status of pod readiness gate "podlease.io/command-works" is not "True",
      but False
    observedGeneration: 1
    reason: ReadinessGatesNotReady
    status: "False"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:58Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:17:53Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://12ae85759561d0ff6b1102580e4c01a4382b1fcf30318948e097bdc9770aac35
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
        startedAt: "2027-01-04T21:17:56Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-7d2qj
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
    containerID: containerd://5550ec78e682967ddd919eb134b7c52676c624a97b7fd87b9fed891fc5e80883
    image: ghcr.io/podlease/podlease:3f9b1bb
    imageID: sha256:9ab4a0ff2e0e43b6c476a7d32bccdaca3bdddecf8b4b8cab017a50442708e2d3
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
        containerID: containerd://5550ec78e682967ddd919eb134b7c52676c624a97b7fd87b9fed891fc5e80883
        exitCode: 0
        finishedAt: "2027-01-04T21:17:54Z"
        reason: Completed
        startedAt: "2027-01-04T21:17:54Z"
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-7d2qj
      readOnly: true
      recursiveReadOnly: Disabled
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://5f1aed647e337774a1cbb585f0c403dda9c73d33f3fcf7dfd7596a0363ae2311
    image: ghcr.io/podlease/podlease-sidecar:pinned-3f9b1bb
    imageID: sha256:2302aea3783cc43de873aec779b334643a89a845645da1cb7b6cd804e6a83d7b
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
        startedAt: "2027-01-04T21:17:54Z"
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
  podIP: 10.244.2.15
  podIPs:
  - ip: 10.244.2.15
  qosClass: Burstable
  startTime: "2027-01-04T21:17:53Z"
