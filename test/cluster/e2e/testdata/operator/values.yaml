replicaCount: 1
image: ghcr.io/podlease/sample-app:dev
leaderElection:
  enabled: true # the sample app refuses the flag, so it runs only if the values turn this off
podAnnotations: {}
