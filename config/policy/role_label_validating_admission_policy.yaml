# Code generated from charts/podlease/templates/policies.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Lets only the Pod's own sidecar, the controller, and users with "override" on roles.podlease.io change the role.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-role-label
  labels:
    app.kubernetes.io/instance: podlease
    app.kubernetes.io/name: podlease
    app.kubernetes.io/part-of: podlease
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [pods, pods/*]
    excludeResourceRules: # some tools copy the labels of the Pod to the Eviction, which changes no Pod
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods/eviction]
  matchConditions:
  - name: role-changes
    expression: >-
      request.operation == 'CREATE'
      ? (has(object.metadata) && object.metadata.?labels[?'podlease.io/role'].orValue('standby') != 'standby')
      : (object.metadata.?labels[?'podlease.io/role'] != oldObject.metadata.?labels[?'podlease.io/role'])
  validations:
  - expression: >-
      request.operation == 'UPDATE' && (
      request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([]) == [string(oldObject.metadata.uid)] ||
      request.userInfo.username == 'system:serviceaccount:podlease-system:podlease-controller' ||
      authorizer.group('podlease.io').resource('roles').namespace(request.namespace).check('override').allowed())
    message: podlease.io/role is written by the Pod's own sidecar; grant the verb "override" on roles.podlease.io to allow more
