apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ledger
  labels: {app.kubernetes.io/managed-by: {{ .Release.Service }}, app.kubernetes.io/instance: {{ .Release.Name }}}
spec:
  replicas: 1
  serviceName: ledger
  selector: {matchLabels: {app: ledger}}
  template:
    metadata:
      labels: {app: ledger, version: {{ quote .Values.version }}}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $key, $value := pick .Values "affinity" "tolerations" }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      volumes: [{name: journal, hostPath: {path: {{ .Values.journal }}}}]
      containers:
      - name: ledger
        image: localhost/debian-apps:1
        command:
        - sh
        - -c
        - |
          export HOSTNAME=$HOSTNAME-$POD_UID # the next Pod has the same name
          # It writes for two more seconds after SIGTERM, so that a Pod which starts too early shows.
          trap 'left=${left:-4}' TERM
          until [ "$left" = 0 ]; do /journal/note tick; sleep 0.5; left=${left:+$((left - 1))}; done
        env: [{name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}]
        volumeMounts: [{name: journal, mountPath: /journal}]
