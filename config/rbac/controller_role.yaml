# Code generated from charts/podlease/templates/rbac.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: podlease-controller
  namespace: podlease-system
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
rules:
- apiGroups: [""] # its certificate, and the originals of the quorums' credentials
  resources: [secrets]
  verbs: [get, list, watch, update]
  resourceNames: ["podlease-webhook","podlease-redis-default","podlease-redis-default-acl","podlease-redis-default-tls"]
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, update, patch]
  resourceNames: [podlease-controller]
- apiGroups: [""] # to move a Redis Pod that shares its machine with another one
  resources: [pods/eviction]
  verbs: [create]
  resourceNames:
  - podlease-redis-default-0
  - podlease-redis-default-1
  - podlease-redis-default-2
