# Code generated from charts/podlease/templates/mode.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: podlease-mode
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  policyName: podlease-mode
  validationActions: [Deny]
