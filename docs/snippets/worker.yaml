apiVersion: apps/v1
kind: Deployment
metadata:
  name: counter
spec:
  replicas: 2
  selector:
    matchLabels: {app: counter}
  template:
    metadata:
      labels: {app: counter}
      annotations:
        podlease.io/mode: worker      # the command runs in one Pod; the other Pod stands by
    spec:
      containers:
      - name: app
        image: busybox:1.37
        command: [sh, -c, 'i=0; while sleep 1; do i=$((i+1)); echo step $i; done']
