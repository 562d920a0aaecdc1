# Code generated from test/apiserver/chart/chart_test.go. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- controller_validating_admission_policy.yaml
- controller_validating_admission_policy_binding.yaml
- leases_validating_admission_policy.yaml
- leases_validating_admission_policy_binding.yaml
- mode_validating_admission_policy.yaml
- mode_validating_admission_policy_binding.yaml
- removal_validating_admission_policy.yaml
- removal_validating_admission_policy_binding.yaml
- required_validating_admission_policy.yaml
- required_validating_admission_policy_binding.yaml
- role_label_validating_admission_policy.yaml
- role_label_validating_admission_policy_binding.yaml
- sidecar_validating_admission_policy.yaml
- sidecar_validating_admission_policy_binding.yaml
