suite: controller
templates: [controller.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: accepts the usual values of a Deployment
  documentSelector: {path: kind, value: Deployment}
  set:
    replicaCount: 3
    image: {repository: r.example/controller, tag: "1", pullPolicy: Always}
    imagePullSecrets: [{name: pull}]
    resources: {limits: {memory: 1Gi}}
    nodeSelector: {disk: ssd}
    tolerations: [{operator: Exists}]
    affinity: {nodeAffinity: {}}
    topologySpreadConstraints: [{topologyKey: zone}]
    priorityClassName: system-cluster-critical
    podLabels: {team: a}
    podAnnotations: {note: b}
    controller.extraArgs: [--leader-election=false]
  asserts:
  - equal: {path: spec.replicas, value: 3}
  - equal: {path: "spec.template.spec.containers[0].image", value: "r.example/controller:1"}
  - equal: {path: "spec.template.spec.containers[0].imagePullPolicy", value: Always}
  - equal: {path: "spec.template.spec.containers[0].resources.limits.memory", value: 1Gi}
  - contains: {path: "spec.template.spec.containers[0].env", content: {name: GOMEMLIMIT, value: 512MiB}}
  - contains: {path: "spec.template.spec.containers[0].args", content: --leader-election=false}
  - equal: {path: spec.template.spec.imagePullSecrets, value: [{name: pull}]}
  - equal: {path: spec.template.spec.nodeSelector, value: {disk: ssd, kubernetes.io/os: linux}}
  - equal: {path: spec.template.spec.tolerations, value: [{operator: Exists}]}
  - equal: {path: spec.template.spec.affinity, value: {nodeAffinity: {}}}
  - equal: {path: spec.template.spec.topologySpreadConstraints, value: [{topologyKey: zone}]}
  - equal: {path: spec.template.spec.priorityClassName, value: system-cluster-critical}
  - equal: {path: spec.template.metadata.labels.team, value: a}
  - equal: {path: spec.template.metadata.annotations.note, value: b}
- it: adds its anti-affinity to your affinity, and leaves the zones to the scheduler
  documentSelector: {path: kind, value: Deployment}
  set: {affinity: {nodeAffinity: {a: b}}}
  asserts:
  - notExists: {path: spec.template.spec.topologySpreadConstraints}
  - equal: {path: spec.template.spec.affinity.nodeAffinity, value: {a: b}}
  - isSubset:
      path: spec.template.spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm
      content: {topologyKey: kubernetes.io/hostname, matchLabelKeys: [pod-template-hash]}
- it: keeps your anti-affinity, even an empty one
  documentSelector: {path: kind, value: Deployment}
  set: {affinity: {podAntiAffinity: {}}}
  asserts:
  - equal: {path: spec.template.spec.affinity, value: {podAntiAffinity: {}}}
- it: omits the field that Kubernetes 1.30 drops
  documentSelector: {path: kind, value: Deployment}
  capabilities: {majorVersion: 1, minorVersion: 30}
  asserts:
  - exists: {path: spec.template.spec.affinity.podAntiAffinity}
  - notExists:
      path: spec.template.spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm.matchLabelKeys
- it: has no PodDisruptionBudget that would block drains
  set: {replicaCount: 1}
  asserts:
  - containsDocument: {kind: PodDisruptionBudget, apiVersion: policy/v1, any: true}
    not: true
- it: is named after the release
  release: {name: other}
  documentSelector: {path: kind, value: Deployment}
  asserts:
  - equal: {path: metadata.name, value: other-podlease-controller}
- it: passes the namespaces of a quorum to the controller
  documentSelector: {path: kind, value: ConfigMap}
  set: {quorums.default.namespaces: {matchLabels: {team: a}}}
  asserts:
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'namespaces: {"matchLabels":{"team":"a"}}'}
- it: tells the controller which Pods get no sidecar
  documentSelector: {path: kind, value: ConfigMap}
  set: {webhook.objectSelector: {matchLabels: {team: a}}}
  asserts:
  - matchRegex: {path: 'data["config.yaml"]', pattern: '\n  objectSelector: {"matchLabels":{"team":"a"}}'}
- it: passes your own Redis nodes and certificate to the controller
  documentSelector: {path: kind, value: ConfigMap}
  set:
    quorums.default: {nodes: ["redis://a:6379"], secretName: creds, namespaces: all, keyPrefix: "eu:", sameAs: ["b:6379"]}
    webhook.certificate.secretName: mine
  asserts:
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'nodes: \["redis://a:6379"\]'}
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'namespaces: null'}
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'sameAs: \["b:6379"\]'}
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'secretName: "creds"'}
  - matchRegex: {path: 'data["config.yaml"]', pattern: 'secretName: mine\n +external: true'}
- it: runs in the network of its node, on your ports, and needs no spare node for an update
  documentSelector: {path: kind, value: Deployment}
  set: {hostNetwork: true, controller: {metricsPort: 9444, healthPort: 9445}}
  asserts:
  - isSubset: {path: spec.template.spec, content: {hostNetwork: true, dnsPolicy: ClusterFirstWithHostNet}}
  - equal: {path: spec.strategy.rollingUpdate, value: {maxUnavailable: 1, maxSurge: 0}}
  - contains: {path: "spec.template.spec.containers[0].args", content: "--metrics-listen=:9444"}
  - contains: {path: "spec.template.spec.containers[0].ports", content: {name: health, containerPort: 9445, protocol: TCP}}

- it: has memory for a list of 2500 sidecars with the values for production
  documentSelector: {path: kind, value: Deployment}
  values: [../values-production.yaml]
  asserts:
  - equal: {path: "spec.template.spec.containers[0].resources.limits.memory", value: 512Mi}

- it: gives Go at least 50 MiB
  documentSelector: {path: kind, value: Deployment}
  set: {resources.limits.memory: 80M}
  asserts:
  - contains: {path: "spec.template.spec.containers[0].env", content: {name: GOMEMLIMIT, value: 50MiB}}

- it: does not limit Go without a limit of the container
  documentSelector: {path: kind, value: Deployment}
  set: {resources.limits: null}
  asserts:
  - notContains: {path: "spec.template.spec.containers[0].env", content: {name: GOMEMLIMIT}, any: true}
