# Code generated from charts/podlease/templates/rbac.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Extra rights for Pods with podlease.io/fencing: kubernetes. Their fencing tokens come from a Lease
# object in the namespace of the Pod. The admission policy podlease-leases limits these rights to Leases
# of podlease. It recognises them by the missing verb "update".
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: podlease-sidecar-leases
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create, patch]
- apiGroups: [podlease.io] # see podlease-sidecar
  resources: [sidecars]
  verbs: [publish]
