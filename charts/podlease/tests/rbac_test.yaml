suite: rights
templates: [rbac.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: let the controller access only the named credential Secrets of its quorums
  documentIndex: 2
  set: {quorums.eu.deploy.enabled: true}
  asserts:
  - equal: {path: metadata.name, value: podlease-controller}
  - contains:
      path: rules
      content: {apiGroups: [""], resources: [secrets], verbs: [get, list, watch, update, delete], resourceNames: [podlease-default, podlease-eu]}
- it: do not let the controller create RoleBindings and Secrets that you create yourself
  documentIndex: 2
  set: {rbac.manage: false, quorums.default: {nodes: ["rediss://r:6379"], copySecret: false}}
  asserts:
  - contains: {path: rules, content: {apiGroups: [""], resources: [secrets], verbs: [get, list, watch], resourceNames: [podlease-default]}}
  - notContains: {path: rules, any: true, content: {resources: [roles, rolebindings]}}
  - notContains: {path: rules, any: true, content: {apiGroups: [podlease.io]}}
  - notContains: {path: rules, content: {apiGroups: [""], resources: [secrets], verbs: [create]}}
- it: let the controller access only the Secrets that it uses in its namespace
  documentIndex: 4
  set: {quorums: {default: {deploy: {tls: {enabled: true}}}, eu: {nodes: ["rediss://r:6379"], secretName: eu-redis, namespaces: all}}}
  asserts:
  - contains:
      path: rules
      content:
        apiGroups: [""]
        resources: [secrets]
        verbs: [get, list, watch, update]
        resourceNames: [podlease-webhook, podlease-redis-default, podlease-redis-default-acl, podlease-redis-default-tls, eu-redis]
- it: do not let the controller change webhook configurations if you set caBundle
  documentIndex: 2
  set: {webhook.certificate: {secretName: own, caBundle: PEM}}
  asserts:
  - equal: {path: metadata.name, value: podlease-controller}
  - equal:
      path: rules[?(@.apiGroups[0] == "admissionregistration.k8s.io")].verbs
      value: [get]
