replicaCount: 1
version: 1
