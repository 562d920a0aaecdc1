# Code generated from charts/podlease/templates/removal.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: podlease-removal
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  policyName: podlease-removal
  validationActions: [Deny]
