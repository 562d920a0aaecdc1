# Code generated from charts/podlease/templates/policies.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Lets the token of a sidecar change only the role of its own Pod. A policy cannot see which role allowed a
# request. It therefore applies to callers that have the right "publish" and may not update Pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-sidecar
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
      operations: [UPDATE]
      resources: [pods/status]
  matchConditions:
  - name: service-account
    expression: request.userInfo.username.startsWith('system:serviceaccount:')
  - name: right-comes-from-podlease
    expression: >-
      authorizer.group('podlease.io').resource('sidecars').namespace(request.namespace).check('publish').allowed() &&
      !authorizer.group('').resource('pods').subresource('status').namespace(request.namespace).check('update').allowed()
  variables:
  - name: labels
    expression: object.metadata.?labels.orValue({})
  - name: oldLabels
    expression: oldObject.metadata.?labels.orValue({})
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.metadata.?annotations.orValue({})
  - name: ours
    expression: "['podlease.io/fencing-token', 'podlease.io/active-since', 'podlease.io/reason', 'podlease.io/waited-for', 'controller.kubernetes.io/pod-deletion-cost']"
  - name: status
    expression: dyn(object).?status.orValue({})
  - name: oldStatus
    expression: dyn(oldObject).?status.orValue({})
  validations:
  - expression: request.userInfo.?extra[?'authentication.kubernetes.io/pod-uid'].orValue([]) == [string(oldObject.metadata.uid)]
    message: a podlease sidecar may patch only its own Pod, with a token bound to it
  - expression: >-
      variables.labels.all(k, k == 'podlease.io/role' || (k in variables.oldLabels && variables.oldLabels[k] == variables.labels[k])) &&
      variables.oldLabels.all(k, k == 'podlease.io/role' || k in variables.labels)
    message: a podlease sidecar may change only the label podlease.io/role
  - expression: variables.labels[?'podlease.io/role'].orValue('') in ['active', 'standby']
    message: podlease.io/role must be active or standby
  - expression: >-
      variables.annotations.all(k, k in variables.ours || (k in variables.oldAnnotations && variables.oldAnnotations[k] == variables.annotations[k])) &&
      variables.oldAnnotations.all(k, k in variables.ours || k in variables.annotations)
    message: a podlease sidecar may change no annotation but fencing-token, active-since, reason, waited-for and pod-deletion-cost
  - expression: object.metadata.?finalizers == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
    message: a podlease sidecar may change no finalizers and no owners
  - expression: >-
      variables.status.all(k, k == 'conditions' || (k in variables.oldStatus && variables.oldStatus[k] == variables.status[k])) &&
      variables.oldStatus.all(k, k == 'conditions' || k in variables.status) &&
      variables.status.?conditions.orValue([]).filter(c, c.type != 'podlease.io/active') ==
      variables.oldStatus.?conditions.orValue([]).filter(c, c.type != 'podlease.io/active')
    message: a podlease sidecar may change nothing of the status but the condition podlease.io/active
