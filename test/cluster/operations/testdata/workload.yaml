# A template for the type workload, after docs/recipes.md.
{{- define "port" }}{{ if .ByNumber }}8080{{ else }}http{{ end }}{{ end }}
{{- define "pod" }}
      {
        metadata: {labels: {app: {{ .Name }}}, annotations: {
          {{- with .Annotations }} {{ . }}, podlease.io/accept: "volume/journal,container/exporter" {{ end }}}},
        spec: {
          priorityClassName: "{{ if .Important }}important{{ end }}",
          restartPolicy: {{ if .Cron }}Never{{ else }}Always{{ end }},
          # The default is 300 s. With less, an eviction falls into more of the faults.
          tolerations: [
            {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 45},
            {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 45}],
          affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {
            topologyKey: kubernetes.io/hostname,
            labelSelector: {matchLabels: {app: {{ .Name }}}}, matchLabelKeys: [pod-template-hash]}}]}},
          volumes: [{name: journal, hostPath: {path: {{ .Journal }}}}],
          {{- with .Incident }}
          terminationGracePeriodSeconds: {{ .Grace.Seconds }},
          {{- if eq .Fault "flap" }}
          initContainers: [{
            name: exporter, image: "localhost/operations-app:1", command: [/app, exporter], restartPolicy: Always,
            readinessProbe: {httpGet: {port: 9100}, periodSeconds: 1, failureThreshold: 1, timeoutSeconds: 5},
            volumeMounts: [{name: journal, mountPath: /journal}]}],
          {{- end }}
          {{- end }}
          containers: [{
            name: app,
            {{- if .BusyBox }}
            image: "localhost/operations-busybox:1", command: [/usr/local/bin/busybox-server],
            {{- else }}
            image: "localhost/operations-app:1", command: [/app, {{ .Command }}],
            {{- end }}
            {{- if .CPULimit }}
            resources: {requests: {cpu: 10m}, limits: {cpu: 500m}},
            {{- end }}
            {{- if .PreStopSeconds }}
            lifecycle: {preStop: {sleep: {seconds: {{ .PreStopSeconds }}}}},
            {{- end }}
            env: [
              {name: START, value: "{{ .StartSeconds }}"}, {name: STOP, value: "{{ .StopSeconds }}"},
              {name: JOB, valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-name']"}}}],
            {{- $unused := and .Incident (eq .Incident.Fault "unused-port") }}
            ports: [{name: http, containerPort: 8080}{{ if $unused }}, {name: https, containerPort: 8443}{{ end }}],
            {{- if $unused }}
            # Without a probe, each crash counts as a failed start.
            {{- else if .Incident }}
            readinessProbe: {periodSeconds: 5, timeoutSeconds: 3,
              {{ if .Incident.ExecProbe }}exec: {command: [/app, check]}{{ else }}httpGet: {port: http, path: /ready}{{ end }}},
            {{- if .Incident.Liveness }}
            livenessProbe: {httpGet: {port: http, path: /live}, timeoutSeconds: 5},
            {{- end }}
            {{- else if not .Cron }}
            readinessProbe: {httpGet: {port: http}, periodSeconds: 2, initialDelaySeconds: {{ .StartSeconds }}},
            {{- end }}
            volumeMounts: [{name: journal, mountPath: /journal}]}]}
      }
{{- end }}
{{- range .CronJobs }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: {{ . }}}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
     template: {{ template "pod" $ }}
{{- else }}
---
apiVersion: apps/v1
kind: {{ or .Kind "Deployment" }}
metadata: {name: {{ .Name }}}
spec:
  {{- if ne .Kind "DaemonSet" }}
  replicas: {{ if and .Incident (not .Annotations) }}1{{ else }}2{{ end }}
  {{- end }}
  {{- if eq .Kind "StatefulSet" }}
  serviceName: {{ .Name }}
  {{- end }}
  {{- if .Gated }}
  minReadySeconds: 10
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  {{- end }}
  selector: {matchLabels: {app: {{ .Name }}}}
  template: {{ template "pod" . }}
{{- end }}
{{- if .Selector }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Name }}}
spec: {selector: { {{ .Selector }} }, ports: [{port: 80, targetPort: {{ template "port" . }}}]}
{{- end }}
{{- if .Policy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ .Name }}}
spec:
  podSelector: {matchLabels: {app: {{ .Name }}}}
  ingress:
  - ports: [{port: {{ template "port" . }}}, {port: 8484}]
  - from: [{podSelector: {matchLabels: {app: {{ .Name }}}}}]
    ports: [{port: 29000, endPort: 29999}]
{{- end }}
