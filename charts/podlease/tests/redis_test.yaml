suite: redis
templates: [redis.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: places each Redis Pod on a different Kubernetes node
  documentSelector: {path: kind, value: StatefulSet}
  set: {quorums.default.deploy.antiAffinity: hard}
  asserts:
  - exists: {path: spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution}
- it: is deleted with the release
  set: {quorums.default.deploy.keep: false}
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - notExists: {path: 'metadata.annotations["helm.sh/resource-policy"]'}
- it: writes every change to disk
  documentSelector: {path: kind, value: StatefulSet}
  set: {quorums.default.deploy.persistence: {enabled: true, size: 2Gi, storageClassName: fast}}
  asserts:
  - contains: {path: "spec.template.spec.containers[0].args", content: always}
  - notContains: {path: spec.template.spec.volumes, content: {name: data}, any: true}
  - equal: {path: "spec.volumeClaimTemplates[0].spec.resources.requests.storage", value: 2Gi}
  - equal: {path: "spec.volumeClaimTemplates[0].spec.storageClassName", value: fast}
- it: raises maxmemory with the Pod's memory limit
  documentSelector: {path: kind, value: StatefulSet}
  set: {quorums.default.deploy.resources.limits.memory: 1Gi}
  asserts:
  - contains: {path: "spec.template.spec.containers[0].args", content: 403mb}
- it: is not deployed if you give nodes
  set: {quorums.default.nodes: ["a:6379"]}
  asserts:
  - hasDocuments: {count: 0}
- it: uses your minReadySeconds
  set: {sidecar.quarantine: 1m30s, quorums.default.deploy.minReadySeconds: 120}
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - equal: {path: "spec.template.spec.containers[0].readinessProbe.initialDelaySeconds", value: 120}
- it: gives the sidecars time to find a restarted node
  set: {sidecar.quarantine: 1m29.5s, quorums.default.deploy.minReadySeconds: 90}
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - equal: {path: "spec.template.spec.containers[0].readinessProbe.initialDelaySeconds", value: 94}
- it: reads every unit of the quarantine
  set: {sidecar.quarantine: 0.01h1m1s2000ms3000000us1000000µs500000000ns, quorums.default.deploy.minReadySeconds: 104}
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - equal: {path: "spec.template.spec.containers[0].readinessProbe.initialDelaySeconds", value: 108}
- it: refuses a quarantine in milliseconds that is longer than minReadySeconds
  set: {sidecar.quarantine: 60000ms}
  asserts:
  - failedTemplate: {errorPattern: "minReadySeconds: 45 is less than the quarantine"}
- it: prefers different zones, and lets the cluster autoscaler move a Pod
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - isSubset:
      path: spec.template.spec.topologySpreadConstraints[0]
      content: {topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}
  - equal:
      path: spec.template.metadata.annotations
      value: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data}
- it: accepts labels, annotations and constraints for its Pods
  documentSelector: {path: kind, value: StatefulSet}
  set:
    quorums.default.deploy: {podLabels: {team: a}, podAnnotations: {note: b}, topologySpreadConstraints: [{topologyKey: rack}]}
  asserts:
  - equal: {path: spec.template.metadata.labels.team, value: a}
  - equal: {path: spec.template.metadata.annotations.note, value: b}
  - equal:
      path: spec.template.spec.topologySpreadConstraints
      value:
      - topologyKey: rack
        labelSelector:
          matchLabels: {app.kubernetes.io/name: podlease, app.kubernetes.io/instance: podlease, app.kubernetes.io/component: redis-default}
- it: keeps the port without TLS open while running workloads use it
  documentSelector: {path: kind, value: Service}
  asserts:
  - lengthEqual: {path: spec.ports, count: 2}
- it: lets the pause process reap the orphans of the probe with TLS
  set: {quorums.default.deploy.tls: {enabled: true, only: true}}
  documentSelector: {path: kind, value: StatefulSet}
  asserts:
  - equal: {path: spec.template.spec.shareProcessNamespace, value: true}
