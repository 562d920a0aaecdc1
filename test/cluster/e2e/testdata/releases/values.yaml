kind: Deployment
mode: worker
gated: false
version: 1
image: ghcr.io/podlease/sample-app:dev
args: []
copiedCommand: "" # replaces the container's command
livenessPort: 0
