apiVersion: apps/v1
kind: Deployment
metadata:
  name: operator
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {app: operator}
  template:
    metadata:
      labels: {app: operator}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      containers:
      - name: manager
        image: {{ .Values.image }}
        args:
        - count
        {{- if .Values.leaderElection.enabled }}
        - --leader-elect
        {{- end }}
        ports:
        - {name: webhook, containerPort: 8080}
        - {name: metrics, containerPort: 8081}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
        livenessProbe:
          httpGet: {path: /healthz, port: 8080}
---
apiVersion: v1
kind: Service
metadata:
  name: operator-webhook
spec:
  selector: {app: operator}
  ports:
  - {port: 80, targetPort: webhook}
