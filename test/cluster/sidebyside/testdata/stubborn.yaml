# An app in the default mode. It begins when its Pod is active, and writes until it gets SIGKILL.
apiVersion: apps/v1
kind: Deployment
metadata: {name: stubborn}
spec:
  replicas: 2
  selector: {matchLabels: {app: stubborn}}
  template:
    metadata:
      labels: {app: stubborn}
      annotations: {podlease.io/inject: "true"}
    spec:
      terminationGracePeriodSeconds: 5
      volumes: [{name: journal, hostPath: {path: /JOURNAL}}]
      containers:
      - name: app
        image: localhost/debian-apps:1
        command:
        - sh
        - -c
        - |
          trap '' TERM
          until [ -e /journal/begin ]; do sleep 0.5; done
          until [ -z "$PODLEASE_URL" ] || wget -q -O /dev/null "$PODLEASE_URL/leader" 2>/dev/null; do sleep 0.2; done
          while /journal/note tick; do sleep 0.1; done
        volumeMounts: [{name: journal, mountPath: /journal}]
