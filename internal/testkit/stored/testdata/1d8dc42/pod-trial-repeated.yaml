apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/asked-in: "2027-01-04T21:19:09.869Z"
    podlease.io/lock: shop/orders
    podlease.io/lowered: OldRevision
    podlease.io/mode: worker
    podlease.io/on-loss: exec
    podlease.io/priority-limit: "-150"
    podlease.io/reason: held by shop/orders-566b8fdb84-qkmxd
    podlease.io/status: '{"version":"1d8dc42","image":"ghcr.io/podlease/podlease-sidecar:1d8dc42","lock":"shop/orders","quorum":"default","fencing":"redis","mode":"worker","app":"app","pod":"orders-566b8fdb84-","priorityLimit":true,"conflict":true,"written":"c8e9a940
      15307e11 cc0c8f92 2890bb88 8a202893 b734bd47 eb3145c4"}'
    podlease.io/step-down: 3a4668cf-b3bc-4627-b73c-055fe7ce0727
    podlease.io/trial: '{"repeated":"orders-6d59cc9f5"}'
    podlease.io/waited-for: orders-566b8fdb84-qkmxd
  creationTimestamp: "2027-01-04T21:18:49Z"
  generateName: orders-566b8fdb84-
  generation: 1
  labels:
    app: orders
    pod-template-hash: 566b8fdb84
    podlease.io/injected: "true"
    podlease.io/lock-hash: 644f7b8cf5aca6ae
    podlease.io/nodes-hash: 0d4caad38f83c77a
    podlease.io/role: standby
  name: orders-566b8fdb84-c4nfs
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    blockOwnerDeletion: true
    controller: true
    kind: ReplicaSet
    name: orders-566b8fdb84
    uid: ed7e2930-81b6-4e99-8129-07d48e7a4200
  resourceVersion: "3321"
  uid: 414eb95c-f3e7-418b-a264-c27d72e16d30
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
      name: kube-api-access-8nbsq
      readOnly: true
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - args:
    - --lock=shop/orders
    - --redis=podlease-redis-default-0.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-1.podlease-redis-default.podlease-system.svc:6379,podlease-redis-default-2.podlease-redis-default.podlease-system.svc:6379
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --require-command
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
    - --quarantine=11s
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
      value: 10s
    image: ghcr.io/podlease/podlease-sidecar:1d8dc42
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
  - name: kube-api-access-8nbsq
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
    lastTransitionTime: "2027-01-04T21:19:25Z"
    reason: Standby
    status: "False"
    type: podlease.io/active
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:19:10Z"
    reason: CommandWorks
    status: "True"
    type: podlease.io/command-works
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:52Z"
    observedGeneration: 1
    status: "True"
    type: PodReadyToStartContainers
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:52Z"
    observedGeneration: 1
    status: "True"
    type: Initialized
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:19:12Z"
    observedGeneration: 1
    status: "True"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:19:09Z"
    observedGeneration: 1
    status: "True"
    type: ContainersReady
  - lastProbeTime: null
    lastTransitionTime: "2027-01-04T21:18:49Z"
    observedGeneration: 1
    status: "True"
    type: PodScheduled
  containerStatuses:
  - containerID: containerd://5a1b63f279f72d076800905c0c7e9b4a4157096acbbe4a772da809bb8196637b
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
        startedAt: "2027-01-04T21:18:52Z"
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-8nbsq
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
    containerID: containerd://414f38fdf19afa65399f5b7d1f9b670cf5fd83c350d76e31f8e5f4e23cf84360
    image: ghcr.io/podlease/podlease-sidecar:1d8dc42
    imageID: sha256:bf8b6fcfa9d24253d1a5f38b741e9aeeaa72ebf2849371f8f435ac783ccd69e9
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
        startedAt: "2027-01-04T21:18:49Z"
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
  podIP: 10.244.1.23
  podIPs:
  - ip: 10.244.1.23
  qosClass: Burstable
  startTime: "2027-01-04T21:18:49Z"
