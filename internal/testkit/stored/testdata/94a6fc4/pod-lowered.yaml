apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/inject: "true"
    podlease.io/lock: shop/orders
    podlease.io/lowered: OldRevision
    podlease.io/on-loss: exec
    podlease.io/priority: "-50"
    podlease.io/reason: |-
      no quorum: 0 of 3 nodes answered; node podlease-redis-default-0.podlease-redis-default.podlease-system.svc:6379: dial tcp: lookup
      podlease-redis-default-0.podlease-redis-default.podlease-system.svc on 10.96.0.10:53: server misbehaving (the host name cannot be
      resolved: check the address and the DNS); node podlease-redis-default-1.podlease-redis-default.podlease-system.svc:6379: dial tcp: lookup
      podlease-redis-default-1.podlease-redis-default.podlease-system.svc on 10.96.0.10:53: server misbehaving (the host name cannot be
      resolved: check the address and the DNS); node podlease-redis-default-2.podlease-redis-default.podlease-system.svc:6379: dial tcp: lookup
      podlease-redis-default-2.podlease-redis-default.podlease-system.svc on 10.96.0.10:53: server misbehaving (the host name cannot be
      resolved: check the address and the DNS)
    podlease.io/status: '{"version":"94a6fc4","image":"ghcr.io/podlease/podlease-sidecar:94a6fc4","lock":"shop/orders","quorum":"default","fencing":"redis","app":"app"}'
  creationTimestamp: "2027-01-04T21:37:08Z"
  generateName: orders-5f898d75fb-
  generation: 1
  labels:
    app: orders
    pod-template-hash: 5f898d75fb
    podlease.io/injected: "true"
    podlease.io/role: standby
  name: orders-5f898d75fb-gwh6d
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: orders-5f898d75fb
    uid: c66a4488-f75f-478e-b206-7fc0e934f488
  resourceVersion: "1545"
  uid: dd6ff48a-7d51-4400-a061-8534862f209a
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
      name: kube-api-access-zb6cd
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
    image: ghcr.io/podlease/podlease:94a6fc4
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
      name: kube-api-access-zb6cd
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
    - name: GOMEMLIMIT
      value: "60397974"
    image: ghcr.io/podlease/podlease-sidecar:94a6fc4
    imagePullPolicy: IfNotPresent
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
  nodeName: node1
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
  - name: kube-api-access-zb6cd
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
    lastTransitionTime: "2027-01-04T21:37:19Z"
    reason: OldRevision
    status: "True"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:37:09Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:37:11Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:37:21Z"
    observedGeneration: 1
    status: "True"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:37:19Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:37:08Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://5fa5d1187c56b9db5c27c110a80498dffd072dfbc2923b0a1ab2625bfa5ae386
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
        startedAt: "2027-01-04T21:37:11Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-zb6cd
      readOnly: true
      recursiveReadOnly: Disabled
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
      recursiveReadOnly: Disabled
  hostIP: 10.250.0.11
  hostIPs:
  - ip: 10.250.0.11
  initContainerStatuses:
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://b68ee0e1c6366c2399c53a8151cdc8b612de1720ec4deb26326cf70dceb4a77f
    image: ghcr.io/podlease/podlease:94a6fc4
    imageID: sha256:fb8e6198abb55f2b2099330be64d41551b0d20c59a9a471b0ff02b65fffe546b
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
        containerID: containerd://b68ee0e1c6366c2399c53a8151cdc8b612de1720ec4deb26326cf70dceb4a77f
        exitCode: 0
        finishedAt: "2027-01-04T21:37:08Z"
        reason: Completed
        startedAt: "2027-01-04T21:37:08Z"
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-zb6cd
      readOnly: true
      recursiveReadOnly: Disabled
  - allocatedResources:
      cpu: 100m
      memory: 64Mi
    containerID: containerd://eb2918c612ba2d91bd526f5ffe77a99be719af417760b697b53dbd36fdfb519f
    image: ghcr.io/podlease/podlease-sidecar:94a6fc4
    imageID: sha256:52c44dda7f395f30563024cd9ba4744fb3e7aea8c728964e5f076bf1c7626d4d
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
        startedAt: "2027-01-04T21:37:09Z"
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
  podIP: 10.244.1.7
  podIPs:
  - ip: 10.244.1.7
  qosClass: Burstable
  startTime: "2027-01-04T21:37:08Z"
