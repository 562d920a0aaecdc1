# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- redis_default_network_policy.yaml
- redis_default_pod_disruption_budget.yaml
- redis_default_service.yaml
- redis_default_stateful_set.yaml
