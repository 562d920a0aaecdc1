# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- controller_config_map.yaml
- controller_deployment.yaml
- controller_network_policy.yaml
- controller_pod_disruption_budget.yaml
- metrics_service.yaml
- priority_class.yaml
- webhook_service.yaml
