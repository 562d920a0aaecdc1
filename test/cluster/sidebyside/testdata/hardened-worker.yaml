# A worker that gives up root, in a container without the capability KILL. After SIGTERM, it saves its
# state, which counts as a job.
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  replicas: 2
  selector: {matchLabels: {app: worker}}
  template:
    metadata:
      labels: {app: worker}
      annotations: {podlease.io/mode: worker, podlease.io/accept: volume/journal}
    spec:
      volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command: [python3, -c, 'import os, sys; os.setuid(65534); os.execvp("sh", ["sh", "-c", sys.argv[1]])']
        args:
        - |
          trap '/journal/note began; /journal/note ended; exit' TERM
          while /journal/note tick; do sleep 0.3; done
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL], add: [CHOWN, SETUID, SETGID]}
        volumeMounts: [{name: journal, mountPath: /journal}]
