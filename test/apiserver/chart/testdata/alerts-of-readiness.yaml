# Tests of PodleaseActiveUnready, which joins the sidecars' metrics with those of kube-state-metrics.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:

- name: the holder is unready for 10 minutes beside a Ready standby, and two kube-state-metrics report it
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x19 1x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true",instance="second"}', values: 0x19 1x20}
  - {series: 'kube_pod_owner{namespace="shop",pod="a",owner_kind="ReplicaSet"}', values: 1x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x40}
  - {series: 'podlease_is_active{lock="shop/other",namespace="shop",pod="c"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="c",condition="true"}', values: 1x40}
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 4m30s}
  - alertname: PodleaseActiveUnready
    eval_time: 5m
    exp_alerts: &fires
    - exp_labels: {lock: shop/orders, namespace: shop, severity: critical}
      exp_annotations:
        summary: The active Pod of lock shop/orders is not Ready.
        description: The app probably serves no client, even if its standbys count as available replicas.
        runbook_url: https://github.com/podlease/podlease/blob/main/docs/runbook.md#active-pod-unready
  - {alertname: PodleaseActiveUnready, eval_time: 10m}

- name: the role moves between unready Pods, with a minute between the terms
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x5 0x9 1x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x7 1x5 0x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 0x40}
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 5m, exp_alerts: *fires}
  - {alertname: PodleaseActiveUnready, eval_time: 7m30s, exp_alerts: *fires}
  - {alertname: PodleaseActiveUnready, eval_time: 10m, exp_alerts: *fires}

- name: the next holder is still Ready until its probe has failed
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x5 0x30}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x6 1x30}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x6 1x30}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x6 200x30}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x8 0x30}
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 5m, exp_alerts: *fires}

- name: the role returns every two minutes, and each Pod is Ready at the start of its term
  interval: 30s
  input_series:
  - series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}'
    values: 1 1 0 0 1 1 0 0 1 1 0 0 1 1
  - series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="a"}'
    values: 0 0 0 0 120 120 0 0 240 240 0 0 360 360
  - series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}'
    values: 1 0 1 1 1 0 1 1 1 0 1 1 1 0
  - series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}'
    values: 0 0 1 1 0 0 1 1 0 0 1 1 0 0
  - series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}'
    values: 0 0 60 60 0 0 180 180 0 0 300 300 0 0
  - series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}'
    values: 1 1 1 0 1 1 1 0 1 1 1 0 1 1
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 6m, exp_alerts: *fires}

- name: the role moves to a Pod that stays Ready
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x11 0x30}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x11 1x30}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x11 350x30}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x40}
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 5m, exp_alerts: *fires}
  - {alertname: PodleaseActiveUnready, eval_time: 7m30s}

- name: the lock loses its unready holder for good, which is a case for PodleaseNobodyActive
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x11 0x30}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  alert_rule_test:
  - {alertname: PodleaseActiveUnready, eval_time: 5m, exp_alerts: *fires}
  - {alertname: PodleaseActiveUnready, eval_time: 8m}

- name: kube-state-metrics does not run
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  promql_expr_test: &silent
  - {expr: 'max_over_time(ALERTS{alertname="PodleaseActiveUnready",alertstate="firing"}[1h])', eval_time: 20m}

- name: all Pods are Ready, as in the modes worker, server and ask, and another namespace has an unready namesake
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="false"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="bank",pod="a",condition="true"}', values: 0x40}
  promql_expr_test: *silent

- name: a readiness-gated workload hands over
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x20 0x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 1x19 0x20}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x20 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x20 620x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 0x21 1x20}
  promql_expr_test: *silent

- name: the Pod of a Job is unready, as in the mode cron after a helper container has ended
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'kube_pod_owner{namespace="shop",pod="a",owner_kind="Job"}', values: 1x40}
  promql_expr_test: *silent

- name: a rollout deletes the holder, which needs 10 minutes to stop
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x24 stale}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 1x4 0x19 stale}
  - {series: 'kube_pod_deletion_timestamp{namespace="shop",pod="a"}', values: _x5 750x19 stale}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x24 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x24 740x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 0x25 1x20}
  promql_expr_test: *silent

- name: a rollout moves the role, and the old app needs 10 minutes to stop
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x4 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 1x3 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x24 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x24 740x20}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 0x25 1x20}
  promql_expr_test: *silent

- name: a new holder becomes Ready just before the delay ends
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x7 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x7 1x40}
  - {series: 'podlease_active_since_timestamp_seconds{lock="shop/orders",namespace="shop",pod="b"}', values: 0x7 235x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 0x8 1x40}
  promql_expr_test: *silent

- name: the lock has no holder, or one in another cluster
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 0x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x40}
  promql_expr_test: *silent

- name: a Ready Pod is active too
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 0x40}
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="b"}', values: 1x40}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="b",condition="true"}', values: 1x40}
  promql_expr_test: *silent

- name: the check in the manual finds Ready and unready holders, but none without honorLabels
  interval: 1m
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",namespace="shop",pod="a"}', values: 1x2}
  - {series: 'kube_pod_status_ready{namespace="shop",pod="a",condition="true"}', values: 1 0 stale}
  - {series: 'kube_pod_status_ready{namespace="ops",pod="exporter",exported_pod="a",condition="true"}', values: 0x2}
  promql_expr_test:
  - {expr: the manual's query, eval_time: 0m, exp_samples: [{value: 1}]}
  - {expr: the manual's query, eval_time: 1m, exp_samples: [{value: 1}]}
  - {expr: the manual's query, eval_time: 2m}
