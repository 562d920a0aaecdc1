# A worker that takes a job from the file /journal/job, which holds its length in seconds. After
# SIGTERM it finishes its job, and then needs STOP seconds to save its state.
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  replicas: 1
  selector: {matchLabels: {app: worker}}
  template:
    metadata:
      labels: {app: worker}
      annotations: {podlease.io/inject: "true", podlease.io/on-loss: exec, podlease.io/accept: volume/journal}
    spec:
      volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command:
        - sh
        - -c
        - |
          trap stopping=1 TERM
          job() { /journal/note began && sleep "$1" && /journal/note ended; }
          until [ "$stopping" ]; do
            /journal/note tick
            sleep 0.3
            [ ! -e /journal/job ] || { mv /journal/job /tmp && job "`cat /tmp/job`"; }
          done
          [ -z "$STOP" ] || job "$STOP"
        volumeMounts: [{name: journal, mountPath: /journal}]
