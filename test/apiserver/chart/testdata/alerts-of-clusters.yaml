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

- name: two clusters have a holder, even with the same name and address
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="east",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="east",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_is_active{cluster="west",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="west",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="PodleaseTwoActive"}', value: 1}

- name: one cluster is paused, and the holder in the other one stops as planned
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="east",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x20}
  - {series: 'podlease_state{cluster="east",lock="shop/db",namespace="shop",pod="db-0",state="paused"}', values: 1x20}
  - {series: 'podlease_is_active{cluster="west",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x8 0x12}
  - {series: 'podlease_planned_stop{cluster="west",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x8 1x12}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 9m
    exp_samples: []

- name: a new relabeling gives the holder a second series, with a cluster
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/db",namespace="shop",pod="db-0"}', values: 1x4}
  - {series: 'podlease_is_active{cluster="east",lock="shop/db",namespace="shop",pod="db-0"}', values: _x5 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="east",lock="shop/db",namespace="shop",pod="db-0"}', values: _x5 1x20}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 9m
    exp_samples: []

- name: the role moves between two clusters, and each holder fails
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/db",cluster="east",namespace="shop",pod="db-0"}', values: 1x4 0x4 1x4 0x4 1x4}
  - {series: 'kube_pod_status_ready{condition="true",cluster="east",namespace="shop",pod="db-0"}', values: 0x4 1x4 0x4 1x4 0x4}
  - {series: 'podlease_terms_ended_total{lock="shop/db",planned="false",cause="app-failed",cluster="east",namespace="shop",pod="db-0"}', values: 0x4 1x9 2x9}
  - {series: 'podlease_is_active{lock="shop/db",cluster="west",namespace="shop",pod="db-0"}', values: 0x4 1x4 0x4 1x4 0x4}
  - {series: 'kube_pod_status_ready{condition="true",cluster="west",namespace="shop",pod="db-0"}', values: 1x4 0x4 1x4 0x4 1x4}
  - {series: 'podlease_terms_ended_total{lock="shop/db",planned="false",cause="app-failed",cluster="west",namespace="shop",pod="db-0"}', values: 0x9 1x9 2x4}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing",lock="shop/db"})
    eval_time: 12m
    exp_samples:
    - {labels: '{alertname="PodleaseActiveUnready"}', value: 1}
    - {labels: '{alertname="PodleaseRoleKeepsMoving"}', value: 1}

- name: a ready holder in another cluster hides no unready one
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/db",cluster="east",namespace="shop",pod="db-0"}', values: 1x24}
  - {series: 'kube_pod_status_ready{condition="true",cluster="east",namespace="shop",pod="db-0"}', values: 0x24}
  - {series: 'podlease_is_active{lock="shop/db",cluster="west",namespace="shop",pod="db-0"}', values: 1x24}
  - {series: 'kube_pod_status_ready{condition="true",cluster="west",namespace="shop",pod="db-0"}', values: 1x24}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing",lock="shop/db"})
    eval_time: 12m
    exp_samples:
    - {labels: '{alertname="PodleaseActiveUnready"}', value: 1}
