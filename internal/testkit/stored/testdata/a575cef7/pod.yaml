apiVersion: v1
kind: Pod
metadata:
  annotations:
    cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: podlease-tool
    podlease.io/accept: hook/preStop-each-term
    podlease.io/forward: http
    podlease.io/lock: shop/orders
    podlease.io/mode: server
    podlease.io/on-loss: exec
    podlease.io/status: '{"version":"(devel)","image":"ghcr.io/podlease/podlease-sidecar:dev","lock":"shop/orders","quorum":"default","fencing":"redis","mode":"server","app":"app","pod":"orders","unstableName":"Pod
      orders","priorityLimit":true,"conflict":true,"written":"cd2c705a eeca31cf c7c339b2
      1131b65e d44b9c10 74a765b8 15307e11 cc0c8f92 2890bb88 ab7af808 26247212 f91013ae"}'
  creationTimestamp: "2027-01-08T21:24:07Z"
  generation: 1
  labels:
    app: orders
    podlease.io/injected: "true"
    podlease.io/lock-hash: 644f7b8cf5aca6ae
    podlease.io/nodes-hash: eb98840d580cfae8
    podlease.io/role: standby
  name: orders
  namespace: shop
  resourceVersion: "240"
  uid: c565157a-ee65-481e-8e3f-a04d05b32443
spec:
  containers:
  - command:
    - /run/podlease/podlease
    - exec
    - --sidecar=http://127.0.0.1:8484
    - --wait=forever
    - --answer-probes
    - --
    - sleep
    - "3600"
    env:
    - name: READY
      value: /tmp/ready file
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    - name: PODLEASE_STARTUP_COMMAND
      value: test%1F-e%1F%2Ftmp%2Fready+file
    - name: PODLEASE_STARTUP_TIMEOUT
      value: 1s
    - name: PODLEASE_REPORT_TO
      value: http://127.0.0.1:8485
    - name: PODLEASE_CONTAINER
      value: app
    - name: PODLEASE_POST_START_HOOK
      value: sh%1F-c%1Fecho+%2250%25+%2B+%24HOME%22+%3E%2Ftmp%2F%CE%BB
    - name: PODLEASE_PRE_STOP_HOOK
      value: '%2Frun%2Fpodlease%2Fpodlease%1Fexec%1Fhook%1Fhttp%3A%2F%2F127.0.0.1%3A8080%2Fsave'
    - name: PODLEASE_URL
      value: http://127.0.0.1:8484
    - name: PODLEASE_SERVED_PROBES
      value: '%7B%22port%22%3A8486%2C%22args%22%3A%7B%22liveness%22%3A%5B%22--timeout%3D1s%22%2C%22--grace%3D30s%22%2C%22--header%3DX-Check%3A+a+b%22%2C%22http%3A%2F%2F127.0.0.1%3A8080%2Flive%3Ffull%3D1%22%5D%7D%7D'
    image: busybox:1.37
    imagePullPolicy: IfNotPresent
    lifecycle:
      preStop:
        exec:
          command:
          - /run/podlease/podlease
          - exec
          - hook
          - --sidecar=http://127.0.0.1:8484
    livenessProbe:
      failureThreshold: 3
      httpGet:
        httpHeaders:
        - name: X-Check
          value: a b
        - name: Podlease-Probe
          value: liveness
        path: /live?full=1
        port: 8486
        scheme: HTTP
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 2
    name: app
    ports:
    - containerPort: 28442
      name: http
      protocol: TCP
    - containerPort: 8080
      protocol: TCP
    readinessProbe:
      exec:
        command:
        - /run/podlease/podlease
        - exec
        - probe
        - --timeout=1s
        - http://127.0.0.1:8080/ready
      failureThreshold: 3
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 3
    resources: {}
    startupProbe:
      exec:
        command:
        - /run/podlease/podlease
        - exec
        - probe
        - --timeout=1s
        - --grace=0s
        - --probe-kind=startup
        - --
        - test
        - -e
        - $(READY)
      failureThreshold: 3
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 2
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
      name: kube-api-access-zmrqm
      readOnly: true
    - mountPath: /run/podlease
      name: podlease-tool
      readOnly: true
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  initContainers:
  - args:
    - --max-connections=2048
    - --max-wait=30s
    - --port=http:28442:29442:8080
    command:
    - /podlease-forwarder
    env:
    - name: PODLEASE_POD_IP
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIP
    - name: PODLEASE_CONTROL_LISTEN
      value: 127.0.0.1:8485
    - name: PODLEASE_SHARED_PORTS
      value: http
    - name: PODLEASE_POD_IPS
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: status.podIPs
    image: ghcr.io/podlease/podlease-sidecar:dev
    imagePullPolicy: IfNotPresent
    name: podlease-forwarder
    ports:
    - containerPort: 29442
      protocol: TCP
    resources:
      limits:
        memory: 64Mi
      requests:
        cpu: 250m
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
      name: kube-api-access-zmrqm
      readOnly: true
  - args:
    - --lock=shop/orders
    - --redis=127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002
    - --publish=kubernetes
    - --podinfo-dir=/etc/podlease/podinfo
    - --restarts-app=false
    - --require-command
    - --needs-sidecar-image-0.4
    - --username-file=/etc/podlease/redis/username
    - --password-file=/etc/podlease/redis/password
    - --install-exec=/run/podlease/podlease
    - --forward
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
    - name: PODLEASE_PRE_STOP
      value: "true"
    - name: PODLEASE_APP_PROBE
      value: '{"url":"http://127.0.0.1:8080/ready","final":true,"periodSeconds":10,"timeoutSeconds":3,"successThreshold":1,"failureThreshold":3,"startupSeconds":30,"lenient":true}'
    - name: PODLEASE_POST_START
      value: "true"
    - name: PODLEASE_POD_PROBES
      value: '[{"container":"app","kind":"startup","periodSeconds":10,"successThreshold":1,"failureThreshold":3,"startupSeconds":30},{"container":"app","kind":"readiness","url":"http://127.0.0.1:8080/ready","final":true,"periodSeconds":10,"timeoutSeconds":3,"successThreshold":1,"failureThreshold":3,"startupSeconds":30},{"container":"app","kind":"liveness","url":"http://127.0.0.1:8080/live?full=1","headers":["X-Check:
        a b"],"periodSeconds":10,"successThreshold":1,"failureThreshold":3,"startupSeconds":30}]'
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
        path: /readyz?started=true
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
  preemptionPolicy: PreemptLowerPriority
  priority: 0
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
  - name: kube-api-access-zmrqm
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
  phase: Pending
  qosClass: Burstable
