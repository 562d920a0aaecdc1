# Values for production. Copy this file, and choose its size and zones as docs/install.md describes.
# Give each later helm upgrade --reset-then-reuse-values.
#
# It needs three machines, each with room for the requests below. With fewer, Redis Pods stay Pending.
quorumDefaults:
  deploy:
    antiAffinity: hard
    # For 2500 sidecars. A server needs the CPU when all of them connect at once, so it has no CPU limit.
    # The memory limit allows 7600 connections, and a sidecar has up to two.
    resources:
      requests: {cpu: "1", memory: 512Mi}
      limits: {memory: 1536Mi}
# The controller. If the API server does not stream lists, it reads all Pods with a sidecar at once when it starts.
resources:
  limits: {memory: 512Mi}
