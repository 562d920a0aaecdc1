# Code generated from charts/podlease/templates/required.yaml. DO NOT EDIT.
# Change that file, and run: go test ./test/apiserver/chart -update

# Refuses a new Pod that asks for the sidecar and has not got it, as after an uninstall. Without the sidecar,
# the Pod would work beside the active one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: podlease-required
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
      operations: [CREATE]
      resources: [pods]
    namespaceSelector: {"matchExpressions":[]}
    objectSelector: {"matchExpressions":[]}
  matchConditions:
  - name: asks-for-the-sidecar
    expression: >-
      object.metadata.?annotations[?'podlease.io/inject'].hasValue() ||
      object.metadata.?labels[?'podlease.io/inject'].hasValue()
  - name: not-declined
    expression: >-
      object.metadata.?annotations[?'podlease.io/inject'].orValue('') != 'false' &&
      object.metadata.?labels[?'podlease.io/inject'].orValue('') != 'false'
  validations:
  - expression: object.spec.?initContainers.orValue([]).exists(c, c.name == 'podlease')
    reason: Forbidden
    message: >-
      the Pod has podlease.io/inject, but no webhook added the sidecar, so it could work beside the active Pod:
      install podlease again, or remove podlease.io/inject from the Pod template, or allow all such Pods with
      "kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy podlease-required"
