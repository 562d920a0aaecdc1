# Copies of the defaults in values.yaml that the first release lacks. With `helm upgrade --reuse-values`,
# Helm hides values.yaml from the templates, so templates/_deprecated.tpl reads them here.
replicaCount: 2
image:
  repository: ghcr.io/podlease/podlease-controller
  pullPolicy: IfNotPresent
serviceAccount:
  create: true
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 128Mi}
podDisruptionBudget:
  enabled: true
quorumDefaults:
  deploy:
    tls: {enabled: false, only: false}
metrics:
  dashboard: {enabled: false}
