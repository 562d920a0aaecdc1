# Code generated from charts/podlease/templates/policies.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Limits the rights of podlease-sidecar-leases to Leases of podlease. A caller that may update the Lease has
# rights of its own, for example for the leader election of the app, and is not limited.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-leases
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [coordination.k8s.io]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [leases]
  matchConditions:
  - name: service-account
    expression: request.userInfo.username.startsWith('system:serviceaccount:')
  - name: lease-of-another-program
    expression: "!object.metadata.name.startsWith('podlease-')"
  - name: right-comes-from-podlease
    expression: >-
      authorizer.group('podlease.io').resource('sidecars').namespace(request.namespace).check('publish').allowed() &&
      !authorizer.group('coordination.k8s.io').resource('leases').namespace(request.namespace).name(object.metadata.name).check('update').allowed()
  validations:
  - expression: "false"
    message: a podlease sidecar may create and change only Leases whose names begin with podlease-
