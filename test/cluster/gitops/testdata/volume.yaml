apiVersion: v1
kind: PersistentVolume
metadata: {name: {{.Claim}}}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: podlease-system, name: {{.Claim}}}
  hostPath: {path: {{.Path}}}
