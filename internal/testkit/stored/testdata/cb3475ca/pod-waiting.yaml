apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/conflict: '{"oldPod":"orders-d476d489c-lxw87","address":"10.244.1.5"}'
    podlease.io/lock: shop/orders
    podlease.io/mode: worker
    podlease.io/on-loss: exec
    podlease.io/reason: waits for the end of old Pod orders-d476d489c-lxw87, which
      the lease does not stop
    podlease.io/status: '{"version":"dev-6753e0327c5a","image":"ghcr.io/podlease/podlease-sidecar:dev-6753e0327c5a","lock":"shop/orders","quorum":"default","fencing":"redis","mode":"worker","app":"app","pod":"orders-65c78cc899-","priorityLimit":true,"conflict":true,"written":"262b2bfc
      15307e11 cc0c8f92 2890bb88 f9b2d557 26247212 312bebc"}'
  creationTimestamp: "2027-01-05T16:21:36Z"
  generateName: orders-65c78cc899-
  generation: 1
  labels:
    app: orders
    pod-template-hash: 65c78cc899
    podlease.io/injected: "true"
    podlease.io/lock-hash: 644f7b8cf5aca6ae
    podlease.io/nodes-hash: 95db6c7bb600f82b
    podlease.io/role: standby
  name: orders-65c78cc899-lrqpj
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: orders-65c78cc899
    uid: a902277b-2824-4765-b45e-490061a2897e
  resourceVersion: "719"
  uid: f2980d89-361f-4256-b584-990bb90be325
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
      name: kube-api-access-6mmgs
      readOnly: true
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - args:
    - --lock=shop/orders
    - --redis=rediss://podlease-redis-default-0.podlease-redis-default.podlease-system.svc:6380,rediss://podlease-redis-default-1.podlease-redis-default.podlease-system.svc:6380,rediss://podlease-redis-default-2.podlease-redis-default.podlease-system.svc:6380
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --restarts-app=false
    - --require-command
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
    - --tls-ca-file=/etc/podlease/redis/ca.crt
    - --install-exec=/run/podlease/podlease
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
      value: 40s
    image: ghcr.io/podlease/podlease-sidecar:dev-6753e0327c5a
    imagePullPolicy: IfNotPresent
    lifecycle:
      postStart:
        exec:
          command:
          - /podlease-sidecar
          - await
      preStop:
        exec:
          command:
          - /podlease-sidecar
          - retire
    livenessProbe:
      failureThreshold: 3
      httpGet:
        httpHeaders:
        - name: Podlease-Probe-Period
          value: 10s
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
        httpHeaders:
        - name: Podlease-Probe-Period
          value: 1s
        path: /readyz
        port: podlease
        scheme: HTTP
      periodSeconds: 1
      successThreshold: 1
      timeoutSeconds: 1
    resources:
      limits:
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
    - mountPath: /run/podlease
      name: podlease-tool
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
  terminationGracePeriodSeconds: 40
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
  - name: kube-api-access-6mmgs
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
    lastTransitionTime: "2027-01-05T16:21:37Z"
    reason: Standby
    status: "False"
    type: podlease.io/active
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:48Z"
    reason: OtherWorkloadActive
    status: "True"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:38Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:38Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:48Z"
    observedGeneration: 1
    status: "True"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:39Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-05T16:21:36Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://64218f671cee9b4485f686894a3c4a340603711a3f122539ea495f16ccc81954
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
        startedAt: "2027-01-05T16:21:38Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-6mmgs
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
    containerID: containerd://30ea000f7b15763eb4a5107a588ad988132ecb1bed5899d89e82f79128e4b949
    image: ghcr.io/podlease/podlease-sidecar:dev
    imageID: sha256:f10c4338c38acb52ccd188f5f08a5a40b05a897bc8feaf2a82a879722160f81b
    lastState: {}
    name: podlease
    ready: true
    resources:
      limits:
        memory: 64Mi
      requests:
        cpu: 100m
        memory: 64Mi
    restartCount: 0
    started: true
    state:
      running:
        startedAt: "2027-01-05T16:21:37Z"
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
    - mountPath: /run/podlease
      name: podlease-tool
  observedGeneration: 1
  phase: Running
  podIP: 10.244.2.5
  podIPs:
  - ip: 10.244.2.5
  qosClass: Burstable
  startTime: "2027-01-05T16:21:36Z"
