# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- mutating_webhook_configuration.yaml
- validating_webhook_configuration.yaml
