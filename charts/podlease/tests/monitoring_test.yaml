suite: monitoring
templates: [monitoring.yaml]
release: {name: podlease, namespace: podlease-system}
capabilities: {majorVersion: 1, minorVersion: 37}
tests:
- it: scrapes the sidecars of all namespaces
  set: {metrics.podMonitor: {enabled: true, interval: 15s, labels: {release: prometheus}}}
  asserts:
  - isKind: {of: PodMonitor}
  - equal: {path: spec.namespaceSelector, value: {any: true}}
  - equal: {path: spec.selector.matchLabels, value: {podlease.io/injected: "true"}}
  - isSubset: {path: "spec.podMetricsEndpoints[0]", content: {port: podlease, path: /metrics, interval: 15s}}
  - equal: {path: metadata.labels.release, value: prometheus}
- it: scrapes the controller
  set: {metrics.serviceMonitor.enabled: true}
  asserts:
  - isKind: {of: ServiceMonitor}
  - equal: {path: "spec.endpoints[0].port", value: http-metrics}
- it: creates alerts with your limits, and keeps the templates of Prometheus
  set: {metrics.prometheusRule: {enabled: true, noActiveFor: 5m, activeUnreadyFor: 9m, certificateDays: 7}}
  asserts:
  - contains: {path: "spec.groups[0].rules", any: true, content: {alert: PodleaseNobodyActive, for: 5m}}
  - contains: {path: "spec.groups[0].rules", any: true, content: {alert: PodleaseActiveUnready, for: 9m}}
  - contains:
      path: "spec.groups[0].rules"
      any: true
      content: {alert: PodleaseCertificateExpires, expr: min by (cluster) (podlease_certificate_expiry_timestamp_seconds) - time() < 7 * 86400}
  - equal: {path: "spec.groups[0].rules[0].annotations.summary", value: "No Pod is active for lock {{ $labels.lock }}."}
- it: adds your relabelings of the sidecars after its own
  set: {metrics.podMonitor: {enabled: true, relabelings: [{targetLabel: a}], metricRelabelings: [{targetLabel: b}]}}
  asserts:
  - equal: {path: "spec.podMetricsEndpoints[0].relabelings[3]", value: {targetLabel: a}}
  - equal: {path: "spec.podMetricsEndpoints[0].metricRelabelings[1]", value: {targetLabel: b}}
- it: has your relabelings of the controller
  set: {metrics.serviceMonitor: {enabled: true, relabelings: [{targetLabel: a}], metricRelabelings: [{targetLabel: b}]}}
  asserts:
  - equal: {path: "spec.endpoints[0].relabelings", value: [{targetLabel: a}]}
  - equal: {path: "spec.endpoints[0].metricRelabelings", value: [{targetLabel: b}]}
- it: lets your severity replace its own
  set: {metrics.prometheusRule: {enabled: true, alertLabels: {severity: info}}}
  asserts:
  - equal: {path: "spec.groups[0].rules[0].labels", value: {severity: info}}
