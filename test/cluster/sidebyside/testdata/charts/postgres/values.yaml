replicaCount: 1
version: 1
strategy: {type: Recreate}
