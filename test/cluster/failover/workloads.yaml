apiVersion: v1
kind: Namespace
metadata: {name: fail-over}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: elector, namespace: fail-over}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: elector, namespace: fail-over}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: elector}
subjects: [{kind: ServiceAccount, name: default, namespace: fail-over}]
{{- range .Workloads }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Name }}, namespace: fail-over}
spec:
  replicas: {{ .Replicas }}
  {{- if eq .Replicas 1 }}
  strategy: {type: Recreate}
  {{- end }}
  selector: {matchLabels: {app: {{ .Name }}}}
  template:
    metadata:
      labels: {app: {{ .Name }}}
      {{- if .Mode }}
      annotations: {podlease.io/mode: {{ .Mode }}, podlease.io/ttl: {{ .TTL }}}
      {{- end }}
    spec:
      {{- if .Toleration }}
      tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: {{ .Toleration }}}
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: {{ .Toleration }}}
      {{- end }}
      affinity:
        {{- if eq .Replicas 2 }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: {{ .Name }}}}}
        {{- else if eq .Replicas 1 }}
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{ $.Dying }}]}]}
        {{- end }}
      containers:
      - name: worker
        image: localhost/failover:dev
        imagePullPolicy: Never
        command: [/failover, work, {{ .Kind }}]
        resources: {requests: {cpu: 50m}}
        env:
        - {name: JOURNAL, value: "{{ $.Journal }}"}
        - {name: WORKLOAD, value: {{ .Name }}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- end }}
