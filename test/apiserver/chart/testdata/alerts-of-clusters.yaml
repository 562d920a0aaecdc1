# The alerts of a cluster that shares Redis nodes, and so locks, with other clusters.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
- name: the holder runs in another cluster
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 0x20}
  - {series: 'podlease_state{lock="shop/orders",pod="a",state="held-by-other"}', values: 1x20}
  alert_rule_test:
  - {alertname: PodleaseNobodyActive, eval_time: 5m}

- name: no cluster has a holder
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/orders",pod="a"}', values: 0x20}
  - {series: 'podlease_state{lock="shop/orders",pod="a",state="no-quorum"}', values: 1x20}
  promql_expr_test:
  - expr: count by (alertname, lock, namespace) (ALERTS{alertstate="firing"})
    eval_time: 3m
    exp_samples: [{labels: '{alertname="PodleaseNobodyActive",lock="shop/orders",namespace="shop"}', value: 1}]
