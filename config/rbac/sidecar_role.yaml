# Code generated from charts/podlease/templates/rbac.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# The rights of a sidecar: it writes its role on its own Pod, and records events. With rbac.manage=false,
# you bind them in each namespace, and the account can then read all Pods there. Otherwise the controller
# writes Roles with the same rules, which cover only an account's injected Pods.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: podlease-sidecar
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
rules:
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
# This resource does not exist. The admission policy recognises a sidecar by this right, and limits
# what it may change.
- apiGroups: [podlease.io]
  resources: [sidecars]
  verbs: [publish]
