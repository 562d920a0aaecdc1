apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    controller.kubernetes.io/pod-deletion-cost: "2147483647"
    podlease.io/active-since: "2027-01-04T21:16:42.723Z"
    podlease.io/fencing-token: "1799097402723866"
    podlease.io/lock: shop/orders
    podlease.io/mode: worker
    podlease.io/on-loss: exec
    podlease.io/status: '{"version":"ee6a250","image":"ghcr.io/podlease/podlease-sidecar:pinned-ee6a250","lock":"shop/orders","quorum":"default","fencing":"redis","mode":"worker","app":"app","pod":"orders-566b8fdb84-","written":"87409f0f
      8e2361e9 34bb2f8c e43e3ba d1ea09e fd0bfb15 15307e11 79e121e7 2890bb88 29497c09
      8a202893 b734bd47 eb3145c4"}'
  creationTimestamp: "2027-01-04T21:16:38Z"
  generateName: orders-566b8fdb84-
  generation: 1
  labels:
    app: orders
    pod-template-hash: 566b8fdb84
    podlease.io/injected: "true"
    podlease.io/lock-hash: 644f7b8cf5aca6ae
    podlease.io/nodes-hash: 0d4caad38f83c77a
    podlease.io/role: active
  name: orders-566b8fdb84-j595d
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: orders-566b8fdb84
    uid: e3db787b-aa99-4f52-abca-ad636e9fe30e
  resourceVersion: "1937"
  uid: 47604f76-72e4-4558-b847-71a43ac94f6d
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
      name: kube-api-access-bstvw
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
    image: ghcr.io/podlease/podlease:ee6a250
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
      name: kube-api-access-bstvw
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
    image: ghcr.io/podlease/podlease-sidecar:pinned-ee6a250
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
  - name: kube-api-access-bstvw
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
    lastTransitionTime: "2027-01-04T21:16:42Z"
    reason: Active
    status: "True"
    type: podlease.io/active
  - lastProbeTime: "2027-01-04T21:16:42Z"
    lastTransitionTime: "2027-01-04T21:16:43Z"
    reason: CommandStarted
    status: "True"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:39Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:42Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:38Z"
    message: the status of pod readiness gate "podlease.io/command-works" is not "True",
      but False
    observedGeneration: 1
    reason: ReadinessGatesNotReady
    status: "False"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:43Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:16:38Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://da62f83115b56a702145d3dea5363850e7a4b962081adc7df261b67ce7e34ee6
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
        startedAt: "2027-01-04T21:16:42Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-bstvw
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
    containerID: containerd://e1da8c2b81428ebc93976e5032f2a678780a3e297e67f85f9e53b210e553e06f
    image: ghcr.io/podlease/podlease:ee6a250
    imageID: sha256:02769f5d06de3926cf096e9547ee9bba5a0fcc6b42ec5a5257efb75cb066636e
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
        containerID: containerd://e1da8c2b81428ebc93976e5032f2a678780a3e297e67f85f9e53b210e553e06f
        exitCode: 0
        finishedAt: "2027-01-04T21:16:39Z"
        reason: Completed
        startedAt: "2027-01-04T21:16:39Z"
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-bstvw
      readOnly: true
      recursiveReadOnly: Disabled
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://4b1bb53fa68488460200a2a512224909c747f108881a913a94f6b7a00ca5d36e
    image: ghcr.io/podlease/podlease-sidecar:pinned-ee6a250
    imageID: sha256:3a1a7de77b35279d64d457be06b3fd7b9f04eedf26a96f97818b93bd02323855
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
        startedAt: "2027-01-04T21:16:40Z"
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
  podIP: 10.244.2.11
  podIPs:
  - ip: 10.244.2.11
  qosClass: Burstable
  startTime: "2027-01-04T21:16:38Z"
