apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/asked-in: "2027-01-04T21:17:43.570Z"
    podlease.io/conflict: shop/billing-6f974564f6-pxzs2
    podlease.io/lock: shop/billing
    podlease.io/mode: worker
    podlease.io/on-loss: exec
    podlease.io/paused: "true"
    podlease.io/saved-paused: "false"
    podlease.io/status: '{"version":"3f9b1bb","image":"ghcr.io/podlease/podlease-sidecar:pinned-3f9b1bb","lock":"shop/billing","quorum":"default","fencing":"redis","mode":"worker","app":"app","pod":"rival","written":"26a4a620
      8e2361e9 34bb2f8c e43e3ba d1ea09e 876e0cdf 15307e11 79e121e7 2890bb88 29497c09
      8a202893 b734bd47 eb3145c4"}'
    podlease.io/step-down: 81a7931a-bde1-4a4d-85d6-1260e9141660
  creationTimestamp: "2027-01-04T21:18:20Z"
  generation: 1
  labels:
    app: rival
    podlease.io/injected: "true"
    podlease.io/lock-hash: fb8b75c6258f8e13
    podlease.io/role: standby
  name: rival
  namespace: shop
  resourceVersion: "2583"
  uid: 2ce951d3-66a1-44e2-bf9a-85987f9def7b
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
      name: kube-api-access-h2mp4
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
      name: kube-api-access-h2mp4
      readOnly: true
  - args:
    - --lock=shop/billing
    - --redis=127.0.0.1:1,127.0.0.1:2,127.0.0.1:3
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
  - name: kube-api-access-h2mp4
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
    lastTransitionTime: "2027-01-04T21:18:20Z"
    observedGeneration: 1
    status: "False"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:20Z"
    message: 'containers with incomplete status: [podlease-install podlease]'
    observedGeneration: 1
    reason: ContainersNotInitialized
    status: "False"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:20Z"
    message: 'containers with unready status: [podlease app]'
    observedGeneration: 1
    reason: ContainersNotReady
    status: "False"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:20Z"
    message: 'containers with unready status: [podlease app]'
    observedGeneration: 1
    reason: ContainersNotReady
    status: "False"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:20Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - image: busybox:1.37
    imageID: ""
    lastState: {}
    name: app
    ready: false
    restartCount: 0
    started: false
    state:
      waiting:
        reason: PodInitializing
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-h2mp4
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
  - image: ghcr.io/podlease/podlease:3f9b1bb
    imageID: ""
    lastState: {}
    name: podlease-install
    ready: false
    restartCount: 0
    started: false
    state:
      waiting:
        reason: PodInitializing
    volumeMounts:
    - mountPath: /run/podlease
      name: podlease-tool
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-h2mp4
      readOnly: true
      recursiveReadOnly: Disabled
  - image: ghcr.io/podlease/podlease-sidecar:pinned-3f9b1bb
    imageID: ""
    lastState: {}
    name: podlease
    ready: false
    restartCount: 0
    started: false
    state:
      waiting:
        reason: PodInitializing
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
  phase: Pending
  qosClass: Burstable
  startTime: "2027-01-04T21:18:20Z"
