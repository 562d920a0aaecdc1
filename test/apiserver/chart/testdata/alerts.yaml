# Tests of the alerts with promtool, in virtual time. Prometheus scrapes every 30 s. A sample "_" is a scrape that did
# not happen, and "stale" is one that failed.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:

# Life without faults: no alert fires at any time.

- name: the only Pod is replaced, and Prometheus still has the last sample of the old one
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="old"}', values: 1x10 _x2 stale}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="old"}', values: 1x10 _x2 stale}
  - {series: 'podlease_is_active{lock="shop/orders",pod="new"}', values: _x11 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="new"}', values: _x11 305x20}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test: &silent
  - {expr: 'max_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 15m}

- name: all Redis nodes restart at once, and the quarantine delays the next term
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 1x10 0x2 1x20}
  - {series: 'podlease_is_active{lock="shop/orders",pod="b"}', values: 0x40}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="0"}', values: 1x10 0 1x30}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="1"}', values: 1x10 0 1x30}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="2"}', values: 1x10 0 1x30}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test: *silent

- name: a Kubernetes node with the holder, a Redis node and a controller fails and returns after 4 minutes
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 1x10 stale _x7 0x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="a"}', values: 1x10 stale _x7 0x20}
  - {series: 'podlease_is_active{lock="shop/orders",pod="b"}', values: 0x10 1x30}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="b"}', values: 0x10 312x30}
  - {series: 'podlease_node_up{namespace="shop",pod="b",node="0"}', values: 1x10 0x7 1x20}
  - {series: 'podlease_node_up{namespace="shop",pod="b",node="1"}', values: 1x40}
  - {series: 'podlease_node_up{namespace="shop",pod="b",node="2"}', values: 1x40}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller-a"}', values: 7776000x10 stale}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller-b"}', values: 7776000x60}
  promql_expr_test: *silent

- name: one sidecar is silent, and each Pod of a CronJob is scraped before its sidecar listens
  interval: 1m
  input_series:
  - {series: 'up{lock_hash="orders",pod="a"}', values: 0x15}
  - {series: 'up{lock_hash="orders",pod="b"}', values: 1x15}
  - {series: 'up{lock_hash="report",pod="run-1"}', values: 0x3 stale}
  - {series: 'up{lock_hash="report",pod="run-2"}', values: _x4 0x3 stale}
  - {series: 'up{pod="without-podlease"}', values: 0x15}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test: *silent

- name: a new relabeling gives the holder a second series
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 1x10}
  - {series: 'podlease_is_active{lock="shop/orders",pod="a",team="x"}', values: _x11 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="a",team="x"}', values: _x11 1x20}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test: *silent

# Faults. Alerts about each lock, Pod or node:

- name: no Pod is active
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 0x20}
  - {series: 'podlease_is_active{lock="shop/orders",pod="b"}', values: 0x20}
  - {series: 'podlease_is_active{lock="shop/other",pod="c"}', values: 1x20}
  - {series: 'podlease_state{lock="shop/orders",pod="a",state="no-quorum"}', values: 1x20}
  - {series: 'podlease_state{lock="shop/orders",pod="b",state="unhealthy"}', values: 1x20}
  alert_rule_test:
  - {alertname: PodleaseNobodyActive, eval_time: 90s}
  - alertname: PodleaseNobodyActive
    eval_time: 2m
    exp_alerts:
    - exp_labels: {lock: shop/orders, namespace: shop, severity: critical}
      exp_annotations:
        summary: No Pod is active for lock shop/orders.
        description: "Its Pods are in the states: no-quorum (1) unhealthy (1)."
        runbook_url: https://github.com/podlease/podlease/blob/main/docs/runbook.md#no-active-pod

- name: two Pods are active
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="a"}', values: 1x20}
  - {series: 'podlease_is_active{lock="shop/orders",pod="b"}', values: 0x2 1x17}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",pod="b"}', values: 0x2 70x17}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test:
  - expr: count by (alertname, lock) (ALERTS{alertstate="firing"})
    eval_time: 150s
    exp_samples: [{labels: '{alertname="PodleaseTwoActive",lock="shop/orders"}', value: 1}]

- name: one of three Redis nodes is down, which only needs a warning
  interval: 30s
  input_series:
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="0"}', values: 0x20}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="1"}', values: 1x20}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="2"}', values: 1x20}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test:
  - expr: count by (alertname, node, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples: [{labels: '{alertname="PodleaseNodeDown",node="0",severity="warning"}', value: 1}]

- name: two of four Redis nodes do not answer, which is no majority
  interval: 30s
  input_series:
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="0"}', values: 0x20}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="1"}', values: 0x20}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="2"}', values: 1x20}
  - {series: 'podlease_node_up{namespace="shop",pod="a",node="3"}', values: 1x20}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 7776000x60}
  promql_expr_test:
  - expr: count by (alertname, pod) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples: [{labels: '{alertname="PodleaseQuorumLost",pod="a"}', value: 1}]

- name: the other alerts
  interval: 30s
  input_series:
  - {series: 'podlease_node_fit{namespace="shop",pod="a",node="0"}', values: 0x60}
  - {series: 'podlease_label_in_sync{namespace="shop",pod="a"}', values: 0x60}
  - {series: 'podlease_missing_sidecar_pods{pod="controller"}', values: 1x60}
  - {series: 'podlease_redis_pod_stranded{redis_pod="redis-1",machine="b"}', values: 1x60}
  - {series: 'podlease_node_list_jump_pods{pod="controller"}', values: 1x60}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="controller"}', values: 1200000x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="PodleaseCertificateExpires"}', value: 1}
    - {labels: '{alertname="PodleaseLabelOutOfSync"}', value: 1}
    - {labels: '{alertname="PodleaseMissingSidecar"}', value: 1}
    - {labels: '{alertname="PodleaseNodeListJump"}', value: 1}
    - {labels: '{alertname="PodleaseNodeUnfit"}', value: 1}
    - {labels: '{alertname="PodleaseRedisPodStranded"}', value: 1}

- name: a role keeps moving without a planned cause
  interval: 30s
  input_series:
  - {series: 'podlease_terms_ended_total{lock="a/flaps",pod="0",planned="false"}', values: 0x10 1x20 2x20}
  - {series: 'podlease_terms_ended_total{lock="a/flaps",pod="1",planned="false"}', values: 0x20 1x31}
  - {series: 'podlease_terms_ended_total{lock="a/twice",pod="0",planned="false"}', values: 0x10 1x20 2x20}
  - {series: 'podlease_terms_ended_total{lock="a/planned",pod="0",planned="true"}', values: 0+1x52}
  promql_expr_test:
  - expr: count by (lock) (ALERTS{alertname="PodleaseRoleKeepsMoving",alertstate="firing"})
    eval_time: 20m
    exp_samples:
    - {labels: '{lock="a/flaps"}', value: 1}

- name: each dead or frozen holder counts once
  interval: 30s
  input_series:
  # Each holder counts the one before it, and then dies too.
  - {series: 'podlease_expired_terms_total{lock="a/five-killed",pod="1"}', values: 0x2 1x2 stale}
  - {series: 'podlease_expired_terms_total{lock="a/five-killed",pod="2"}', values: _x3 0x2 1x2 stale}
  - {series: 'podlease_expired_terms_total{lock="a/five-killed",pod="3"}', values: _x6 0x2 1x2 stale}
  - {series: 'podlease_expired_terms_total{lock="a/five-killed",pod="4"}', values: _x9 0x2 1x2 stale}
  - {series: 'podlease_expired_terms_total{lock="a/five-killed",pod="5"}', values: _x12 0x2 1x30}
  - {series: 'podlease_expired_terms_total{lock="a/three-restarts",pod="0"}', values: 0x5 1x5 0x5 1x30}
  - {series: 'podlease_expired_terms_total{lock="a/three-restarts",pod="1"}', values: 0x11 1x5 0x30}
  - {series: 'podlease_expired_terms_total{lock="a/two-killed",pod="1"}', values: 0 1 stale}
  - {series: 'podlease_expired_terms_total{lock="a/two-killed",pod="2"}', values: _ 0 1 stale}
  - {series: 'podlease_expired_terms_total{lock="a/two-frozen",pod="1"}', values: 0x10 1x10 2x20}
  - {series: 'podlease_terms_ended_total{lock="a/two-frozen",pod="0",cause="freeze",planned="false"}', values: 0x10 1x10 2x20}
  - {series: 'podlease_expired_terms_total{lock="a/mixed",pod="1"}', values: 0x30 1x10}
  - {series: 'podlease_terms_ended_total{lock="a/mixed",pod="1",cause="app-failed",planned="false"}', values: 0x10 1x10 2x20}
  promql_expr_test:
  - expr: count by (lock) (max_over_time(ALERTS{alertname="PodleaseRoleKeepsMoving",alertstate="firing"}[1h]))
    eval_time: 20m
    exp_samples:
    - {labels: '{lock="a/five-killed"}', value: 1}
    - {labels: '{lock="a/three-restarts"}', value: 1}
    - {labels: '{lock="a/mixed"}', value: 1}

- name: all sidecars of a lock are silent, also one that has never answered
  interval: 30s
  input_series:
  - {series: 'up{lock_hash="orders",pod="a"}', values: 1x2 0x20}
  - {series: 'up{lock_hash="blocked",pod="b"}', values: 0x20}
  - {series: 'up{lock_hash="other",pod="c"}', values: 1x20}
  promql_expr_test:
  - expr: count by (alertname, pod) (ALERTS{alertstate="firing"})
    eval_time: 7m
    exp_samples:
    - {labels: '{alertname="PodleaseSidecarsSilent",pod="a"}', value: 1}
    - {labels: '{alertname="PodleaseSidecarsSilent",pod="b"}', value: 1}

- name: a term ends for a second holder, also before the Pod's first scrape
  interval: 1m
  input_series:
  - {series: 'podlease_terms_ended_total{lock="a/old-pod",pod="0",cause="second-holder"}', values: 0x39 1x40}
  - {series: 'podlease_terms_ended_total{lock="a/new-pod",pod="1",cause="second-holder"}', values: _x40 1x40}
  - {series: 'podlease_terms_ended_total{lock="a/healthy",pod="2",cause="second-holder"}', values: _x40 0x40}
  promql_expr_test:
  - expr: &second count by (lock) (ALERTS{alertname="PodleaseSecondHolder",alertstate="firing"})
    eval_time: 40m
    exp_samples: [{labels: '{lock="a/old-pod"}', value: 1}, {labels: '{lock="a/new-pod"}', value: 1}]
  - {expr: *second, eval_time: 71m}

- name: one quorum has 80 % of its connections in use
  interval: 30s
  input_series:
  - {series: 'podlease_redis_connections_fill_ratio{quorum="default",node="0"}', values: 0.8x20}
  - {series: 'podlease_redis_connections_fill_ratio{quorum="default",node="1"}', values: 0.1x20}
  - {series: 'podlease_redis_connections_fill_ratio{quorum="eu",node="2"}', values: 0.79x20}
  promql_expr_test:
  - expr: count by (alertname, quorum) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples: [{labels: '{alertname="PodleaseRedisNearlyFull",quorum="default"}', value: 1}]

- name: the controller does not run
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 1x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 11m
    exp_samples: [{labels: '{alertname="PodleaseControllerAbsent"}', value: 1}]

- name: each alert about a lock has its namespace, unless namespaces share the lock
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="my-shop/eu/none",namespace="my-shop",pod="a1"}', values: 0x20}
  - {series: 'podlease_is_active{lock="my-shop/eu/none",namespace="my-shop",pod="a2"}', values: 0x20}
  - {series: 'podlease_is_active{lock="my-shop/eu/two",namespace="my-shop",pod="a3"}', values: 1x20}
  - {series: 'podlease_is_active{lock="my-shop/eu/two",namespace="my-shop",pod="a4"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="my-shop/eu/two",namespace="my-shop",pod="a4"}', values: 1x20}
  - {series: 'podlease_terms_ended_total{lock="my-shop/eu/two",namespace="my-shop",pod="a4",cause="second-holder",planned="false"}', values: 0+1x20}
  - {series: 'kube_pod_status_ready{namespace="my-shop",pod="a4",condition="true"}', values: 0x20}
  - {series: 'podlease_is_active{lock="_shared/none",namespace="my-shop",pod="b1"}', values: 0x20}
  - {series: 'podlease_is_active{lock="_shared/none",namespace="bank",pod="b2"}', values: 0x20}
  - {series: 'podlease_is_active{lock="_shared/two",namespace="my-shop",pod="b3"}', values: 1x20}
  - {series: 'podlease_is_active{lock="_shared/two",namespace="bank",pod="b4"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="_shared/two",namespace="bank",pod="b4"}', values: 1x20}
  - {series: 'podlease_terms_ended_total{lock="_shared/two",namespace="bank",pod="b4",cause="second-holder",planned="false"}', values: 0+1x20}
  - {series: 'kube_pod_status_ready{namespace="bank",pod="b4",condition="true"}', values: 0x20}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="PodleaseNobodyActive",lock="my-shop/eu/none",namespace="my-shop"}', value: 1}
    - {labels: '{alertname="PodleaseActiveUnready",lock="my-shop/eu/two",namespace="my-shop"}', value: 1}
    - {labels: '{alertname="PodleaseTwoActive",lock="my-shop/eu/two",namespace="my-shop"}', value: 1}
    - {labels: '{alertname="PodleaseSecondHolder",lock="my-shop/eu/two",namespace="my-shop"}', value: 1}
    - {labels: '{alertname="PodleaseRoleKeepsMoving",lock="my-shop/eu/two",namespace="my-shop"}', value: 1}
    - {labels: '{alertname="PodleaseNobodyActive",lock="_shared/none"}', value: 1}
    - {labels: '{alertname="PodleaseActiveUnready",lock="_shared/two"}', value: 1}
    - {labels: '{alertname="PodleaseTwoActive",lock="_shared/two"}', value: 1}
    - {labels: '{alertname="PodleaseSecondHolder",lock="_shared/two"}', value: 1}
    - {labels: '{alertname="PodleaseRoleKeepsMoving",lock="_shared/two"}', value: 1}

- name: a planned stop of 4 minutes is quiet, but hides no outage
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="a/rollout",pod="a"}', values: 1 0x20}
  - {series: 'podlease_planned_stop{lock="a/rollout",pod="a"}', values: 0 1x7 0x12}
  - {series: 'podlease_is_active{lock="a/rollout",pod="b"}', values: 0x8 1x12}
  - {series: 'podlease_planned_stop{lock="a/rollout",pod="b"}', values: 0x20}
  - {series: 'podlease_is_active{lock="a/no-successor",pod="a"}', values: 1 0x20}
  - {series: 'podlease_planned_stop{lock="a/no-successor",pod="a"}', values: 0 1x7 0x12}
  - {series: 'podlease_is_active{lock="a/dies-in-its-stop",pod="a"}', values: 1 0 stale}
  - {series: 'podlease_planned_stop{lock="a/dies-in-its-stop",pod="a"}', values: 0 1 stale}
  - {series: 'podlease_is_active{lock="a/dies-in-its-stop",pod="b"}', values: 0x20}
  - {series: 'podlease_is_active{lock="a/has-clients",pod="a"}', values: 1 0x7 1x12}
  - {series: 'podlease_planned_stop{lock="a/has-clients",pod="a"}', values: 0x20}
  - {series: 'podlease_is_active{lock="a/no-gauge",pod="a"}', values: 1 0x7 1x12}
  promql_expr_test:
  - expr: group by (lock) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 7m
    exp_samples:
    - {labels: '{lock="a/no-successor"}', value: 1}
    - {labels: '{lock="a/dies-in-its-stop"}', value: 1}
    - {labels: '{lock="a/has-clients"}', value: 1}
    - {labels: '{lock="a/no-gauge"}', value: 1}
