apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 2
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
      annotations: {podlease.io/inject: "{{ .Values.podlease.enabled }}"}
    spec:
      containers:
      - name: app
        image: ghcr.io/podlease/sample-app:dev
