{{- range $name, $q := include "podlease.quorums" . | fromJson }}
{{- if $q.deploy.enabled }}
{{- $keep := include "podlease.keep" $q.deploy.keep | fromYaml }}
{{- $tls := $q.deploy.tls }}
{{- $memory := include "podlease.redisMemory" (list $name $q.deploy.resources) }}
{{- $times := include "podlease.redisTimes" (list $ $q) | fromJson }}
{{- $port := ternary "redis-tls" "redis" $tls.only }}
{{- $component := printf "redis-%s" $name }}
{{- $selector := include "podlease.selector" (list $ $component) }}
{{- include "podlease.checkPorts" (list $ $name $q) }}
{{- include "podlease.checkName" (list $ $name $q) }}
{{- include "podlease.checkReplicas" (list $ $name $q) }}
{{- include "podlease.checkPersistence" (list $ $name $q) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list $ $component) | nindent 4 }}
  {{- include "podlease.annotations" (list $ $keep) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # sidecars contact each node by name, ready or not
  selector:
    {{- $selector | nindent 4 }}
  ports:
  {{- if not $tls.only }}
  - {name: redis, port: 6379, targetPort: redis, protocol: TCP}
  {{- end }}
  {{- if $tls.enabled }}
  - {name: redis-tls, port: 6380, targetPort: redis-tls, protocol: TCP}
  {{- end }}
---
# Independent Redis nodes, without replication. A candidate needs the votes of a majority.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list $ $component) | nindent 4 }}
  {{- include "podlease.annotationsWithPods" (list $ $keep $times.annotations (dict "podlease.io/spread" (toString $q.deploy.spread))) }}
spec:
  serviceName: {{ $q.redis }}
  replicas: {{ $q.deploy.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 0 # see the readiness probe; an update may replace all Pods within this time at once
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "podlease.podLabels" (list $ $component $q.deploy.podLabels) | nindent 8 }}
      annotations:
        {{- $evictable := dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "data" }}
        {{- include "podlease.podAnnotations" (list $ $evictable $q.deploy.podAnnotations) | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- if $tls.only }}
      # BusyBox's timeout leaves an orphan in each liveness probe. The pause process reaps it, but Redis would not.
      shareProcessNamespace: true
      {{- end }}
      terminationGracePeriodSeconds: {{ add $times.stopAfter 10 }}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- include "podlease.podSecurityContext" (list $ $q.deploy.podSecurityContext 999) | nindent 8 }}
      {{- with include "podlease.priorityClassName" (list $ $q.deploy.priorityClassName) }}
      priorityClassName: {{ . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq $q.deploy.antiAffinity "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- $selector | nindent 16 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- $selector | nindent 18 }}
          {{- end }}
      topologySpreadConstraints:
      {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" }}
      {{- $ofQuorum := dict "labelSelector" (dict "matchLabels" (fromYaml $selector)) }}
      {{- range $q.deploy.topologySpreadConstraints | default (list $zones) }}
      - {{ include "podlease.merged" (list $ofQuorum .) | indent 8 | trim }}
      {{- end }}
      nodeSelector:
        {{- include "podlease.nodeSelector" $q.deploy.nodeSelector | nindent 8 }}
      {{- with $q.deploy.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
      - name: redis
        image: {{ include "podlease.image" (list $ $q.deploy.image) | quote }}
        imagePullPolicy: {{ $q.deploy.image.pullPolicy }}
        command: {{ toJson $q.deploy.command }}
        args: [
          --dir, /data, --save, "",
          {{- if $q.deploy.persistence.enabled }}
          --appendonly, "yes", --appendfsync, always,
          --aof-use-rdb-preamble, "no", # an older Redis cannot read the RDB format of a newer one
          {{- else }}
          --appendonly, "no",
          {{- end }}
          --protected-mode, "no", --aclfile, /etc/redis-acl/users.acl, # the file turns the default user off
          --port, {{ ternary "0" "6379" $tls.only | quote }},
          {{- if $tls.enabled }}
          --tls-port, "6380", --tls-auth-clients, "no",
          --tls-cert-file, /etc/redis-tls/tls.crt, --tls-key-file, /etc/redis-tls/tls.key,
          {{- end }}
          # These limits keep the locks, and the memory below the Pod's limit, while clients flood the node.
          --maxmemory, {{ div (mul $memory 2) 5 }}mb, --maxmemory-policy, noeviction,
          --maxmemory-clients, {{ div $memory 4 }}mb, --maxclients, {{ mul $memory 5 | quote }},
          --proto-max-bulk-len, 1mb, --client-query-buffer-limit, 1mb,
          --client-output-buffer-limit, pubsub, 256kb, 64kb, "10",
          --busy-reply-threshold, "0"] # see the liveness probe
        ports:
        {{- if not $tls.only }}
        - {name: redis, containerPort: 6379, protocol: TCP}
        {{- end }}
        {{- if $tls.enabled }}
        - {name: redis-tls, containerPort: 6380, protocol: TCP}
        {{- end }}
        startupProbe:
          tcpSocket: {port: {{ $port }}}
          periodSeconds: 1
          {{- /* While handshakes fill the port's backlog, Linux drops the probe's connection. */}}
          failureThreshold: {{ ternary 180 60 $tls.only }}
        # The Pod is Ready when its quarantine is over. Updates and evictions of other Pods wait for that.
        readinessProbe:
          tcpSocket: {port: {{ $port }}}
          initialDelaySeconds: {{ $times.readyAfter }}
          periodSeconds: 2
        # Every reply is good, even an error such as a full node's. While a script blocks a node, it does not
        # reply, because busy-reply-threshold is 0, and it ignores SIGTERM.
        livenessProbe:
          {{- if $tls.only }}
          # A full node closes connections with TLS without a reply. Only a timeout is bad: 124, or 143 in BusyBox.
          # It must come before the 127 s after which Linux stops connecting to a node that accepts nothing.
          # The probe uses the server's CPU, so it is rare. Without --cacert, it would load all of the system's CAs.
          exec:
            command: [sh, -c, "timeout 90 redis-cli --tls --insecure --cacert /etc/redis-tls/tls.crt -p 6380 PING;
              case $? in 124|143) exit 1;; esac"]
          {{- else }}
          exec:
            command: [redis-cli, -p, "6379", PING]
          {{- end }}
          {{- if $tls.enabled }}
          # At either port, the probe waits behind the sidecars' handshakes. A restart would begin that queue anew.
          periodSeconds: 20
          timeoutSeconds: 95
          failureThreshold: 2
          {{- else }}
          periodSeconds: 4
          timeoutSeconds: 3
          failureThreshold: 3
          {{- end }}
          terminationGracePeriodSeconds: 1
        {{- with $times.stopAfter }}
        # The node keeps serving until the sidecars count the one that was replaced before it.
        lifecycle:
          preStop:
            sleep: {seconds: {{ . }}}
        {{- end }}
        resources:
          {{- toYaml $q.deploy.resources | nindent 10 }}
        securityContext:
          {{- include "podlease.securityContext" $q.deploy.securityContext | nindent 10 }}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: acl, mountPath: /etc/redis-acl, readOnly: true}
        {{- if $tls.enabled }}
        - {name: tls, mountPath: /etc/redis-tls, readOnly: true}
        {{- end }}
      volumes:
      - name: acl # the controller creates this Secret
        secret:
          secretName: {{ $q.aclSecretName }}
      {{- if $tls.enabled }}
      - name: tls # the controller creates this Secret
        secret:
          secretName: {{ $q.certificate.secretName }}
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
      {{- end }}
      {{- if not $q.deploy.persistence.enabled }}
      - name: data
        emptyDir: {}
      {{- end }}
  {{- if $q.deploy.persistence.enabled }}
  volumeClaimTemplates:
  - apiVersion: v1 # without these two defaults, server-side apply always finds a difference
    kind: PersistentVolumeClaim
    metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with $q.deploy.persistence.storageClassName }}
      storageClassName: {{ . }}
      {{- end }}
      resources:
        requests:
          storage: {{ $q.deploy.persistence.size }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $q.redis }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "podlease.componentLabels" (list $ $component) | nindent 4 }}
  {{- include "podlease.annotations" (list $ $keep) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
