# The chart's defaults, except for the place of podlease's own Pods and the time of the first start.
replicaCount: 1
nodeSelector: {kubernetes.io/hostname: node1}
controller: {drain: 1s}
sidecar: {quarantine: 16s}
quorumDefaults:
  deploy:
    image: {tag: 7-alpine}
    minReadySeconds: 16
    nodeSelector: {kubernetes.io/hostname: node1}
