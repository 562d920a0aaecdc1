# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- controller_cluster_role.yaml
- controller_cluster_role_binding.yaml
- controller_role.yaml
- controller_role_binding.yaml
- controller_service_account.yaml
- heartbeats_role.yaml
- heartbeats_role_binding.yaml
- sidecar_leases_role.yaml
- sidecar_role.yaml
