apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/lock: shop/wiki
    podlease.io/lowered: CommandFailed
    podlease.io/mode: worker
    podlease.io/nudge: conflict/2/1799522232115
    podlease.io/on-loss: exec
    podlease.io/priority-limit: "-100"
    podlease.io/status: '{"version":"(devel)","image":"ghcr.io/podlease/podlease-sidecar:dev","lock":"shop/wiki","quorum":"default","fencing":"redis","app":"app","pod":"wiki-v2-two","priorityLimit":true,"conflict":true,"written":"74a765b8
      15307e11 cc0c8f92 2890bb88 f9b2d557 26247212 f3def85a"}'
    podlease.io/step-down: failed/2027-01-09T19:16:45.037Z
    podlease.io/trial: '{"canFail":true,"hadFallback":true,"began":"2027-01-09T19:16:45.037Z"}'
  creationTimestamp: "2027-01-09T19:16:41Z"
  generation: 1
  labels:
    app: wiki
    pod-template-hash: v2
    podlease.io/injected: "true"
    podlease.io/lock-hash: bf2ef27b967962a7
    podlease.io/nodes-hash: eb98840d580cfae8
    podlease.io/role: standby
  name: wiki-v2-two
  namespace: shop
  ownerReferences:
  - apiVersion: apps/v1
    controller: true
    kind: ReplicaSet
    name: wiki-v2
    uid: e5e31110-f0bc-4b17-be69-5da965b82c04
  resourceVersion: "287"
  uid: a1ea1939-d052-4c59-b04e-f5db8d0cbc5c
spec:
  containers:
  - command:
    - /run/podlease/podlease
    - exec
    - --sidecar=http://127.0.0.1:8484
    - --wait=forever
    - --answer-probes
    - --
    - python3
    - /app/app.py
    - /app/wiki
    - "2"
    env:
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    - name: PODLEASE_REPORT_TO
      value: http://127.0.0.1:8485
    - name: PODLEASE_CONTAINER
      value: app
    - name: PODLEASE_URL
      value: http://127.0.0.1:8484
    - name: PODLEASE_SERVED_PROBES
      value: '%7B%22port%22%3A8486%2C%22args%22%3A%7B%22liveness%22%3A%5B%22--timeout%3D1s%22%2C%22--grace%3D0s%22%2C%22http%3A%2F%2F127.0.0.1%3A8080%2F%22%5D%2C%22readiness%22%3A%5B%22--timeout%3D1s%22%2C%22http%3A%2F%2F127.0.0.1%3A8080%2F%22%5D%7D%7D'
    image: example.test/app:1
    imagePullPolicy: IfNotPresent
    livenessProbe:
      failureThreshold: 12
      httpGet:
        httpHeaders:
        - name: Podlease-Probe
          value: liveness
        path: /
        port: 8486
        scheme: HTTP
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 2
    name: app
    readinessProbe:
      failureThreshold: 3
      httpGet:
        httpHeaders:
        - name: Podlease-Probe
          value: readiness
        path: /
        port: 8486
        scheme: HTTP
      periodSeconds: 2
      successThreshold: 1
      timeoutSeconds: 2
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-mkjpj
      readOnly: true
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - args:
    - --lock=shop/wiki
    - --redis=127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --restarts-app=false
    - --require-command
    - --needs-sidecar-image-0.4
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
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
      value: 30s
    - name: PODLEASE_APP_PROBE
      value: '{"url":"http://127.0.0.1:8080/","final":true,"periodSeconds":2,"successThreshold":1,"failureThreshold":3,"lenient":true}'
    - name: PODLEASE_POD_PROBES
      value: '[{"container":"app","kind":"readiness","url":"http://127.0.0.1:8080/","final":true,"periodSeconds":2,"successThreshold":1,"failureThreshold":3},{"container":"app","kind":"liveness","url":"http://127.0.0.1:8080/","periodSeconds":10,"successThreshold":1,"failureThreshold":12}]'
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    image: ghcr.io/podlease/podlease-sidecar:dev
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
  nodeName: two
  preemptionPolicy: PreemptLowerPriority
  priority: 0
  readinessGates:
  - conditionType: podlease.io/command-works
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: default
  serviceAccountName: default
  terminationGracePeriodSeconds: 30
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
  - name: kube-api-access-mkjpj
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
    lastTransitionTime: null
    reason: ContainersNotReady
    status: "False"
    type: Ready
  - lastProbeTime: null
    lastTransitionTime: "2027-01-09T19:17:05Z"
    reason: Standby
    status: "False"
    type: podlease.io/active
  - lastProbeTime: null
    lastTransitionTime: "2027-01-09T19:16:41Z"
    message: The command did not become ready within 20s (a startupProbe adds time),
      or did not stay ready
    reason: CommandNotReady
    status: "False"
    type: podlease.io/command-works
  containerStatuses:
  - image: example.test/app:1
    imageID: ""
    lastState: {}
    name: app
    ready: true
    restartCount: 0
    started: true
    state:
      running:
        startedAt: "2027-01-09T19:16:42Z"
  initContainerStatuses:
  - image: ghcr.io/podlease/podlease-sidecar:dev
    imageID: ""
    lastState: {}
    name: podlease
    ready: true
    restartCount: 0
    started: true
    state:
      running:
        startedAt: "2027-01-09T19:16:42Z"
  phase: Running
  podIP: 10.88.0.12
  podIPs:
  - ip: 10.88.0.12
  qosClass: Burstable
