# A readiness-gated singleton: the command runs in one Pod, and only that Pod is Ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gated
spec:
  replicas: 2
  minReadySeconds: 10                   # avoids 10 s without a Ready Pod in each rollout
  strategy:
    rollingUpdate: {maxUnavailable: 1}  # replicas − 1, because a standby is never Ready
  selector:
    matchLabels: {app: gated}
  template:
    metadata:
      labels: {app: gated}
      annotations:
        podlease.io/mode: worker
        podlease.io/readiness: active
    spec:
      containers:
      - name: app
        image: busybox:1.37
        command: [sh, -c, 'while sleep 1; do echo working; done']
