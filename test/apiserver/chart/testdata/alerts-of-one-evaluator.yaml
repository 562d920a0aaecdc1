# One evaluator, such as Mimir, sees two clusters. They have the same names for their locks and Pods, but share nothing.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:

- name: each cluster has its holder, and has lost two
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_is_active{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'podlease_expired_terms_total{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x4 2x16}
  - {series: 'podlease_expired_terms_total{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x4 2x16}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 9m
    exp_samples: []

- name: staging hides no outage, neither with its holder nor with a planned stop
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x20}
  - {series: 'podlease_state{cluster="prod",lock="shop/db",namespace="shop",pod="db-0",state="no-quorum"}', values: 1x20}
  - {series: 'podlease_is_active{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x2 0x18}
  - {series: 'podlease_planned_stop{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 0x2 1x18}
  - {series: 'podlease_state{cluster="staging",lock="shop/db",namespace="shop",pod="db-0",state="stepped-down"}', values: _x3 1x18}
  alert_rule_test:
  - alertname: PodleaseNobodyActive
    eval_time: 2m
    exp_alerts:
    - exp_labels: {cluster: prod, lock: shop/db, namespace: shop, severity: critical}
      exp_annotations:
        summary: No Pod is active for lock shop/db.
        description: "Its Pods are in the states: no-quorum (1)."
        runbook_url: https://github.com/podlease/podlease/blob/main/docs/runbook.md#no-active-pod

- name: an unready holder has namesakes that are Ready, are deleted, lack podlease, or lack kube-state-metrics
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'kube_pod_status_ready{cluster="prod",namespace="shop",pod="db-0",condition="true"}', values: 0x20}
  - {series: 'podlease_is_active{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'kube_pod_status_ready{cluster="staging",namespace="shop",pod="db-0",condition="true"}', values: 1x20}
  - {series: 'kube_pod_deletion_timestamp{cluster="staging",namespace="shop",pod="db-0"}', values: 1x20}
  - {series: 'kube_pod_status_ready{cluster="plain",namespace="shop",pod="db-0",condition="true"}', values: 1x20}
  - {series: 'podlease_is_active{cluster="small",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x20}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="PodleaseActiveUnready",cluster="prod"}', value: 1}

- name: the other alerts name their cluster
  interval: 30s
  input_series:
  - {series: 'up{cluster="prod",lock_hash="db",pod="db-0"}', values: 0x40}
  - {series: 'up{cluster="staging",lock_hash="db",pod="db-0"}', values: 1x40}
  - {series: 'podlease_node_up{cluster="prod",namespace="shop",pod="db-0",node="0"}', values: 0x40}
  - {series: 'podlease_node_up{cluster="staging",namespace="shop",pod="db-0",node="0"}', values: 1x40}
  - {series: 'podlease_node_fit{cluster="prod",namespace="shop",pod="db-0",node="0"}', values: 0x40}
  - {series: 'podlease_node_fit{cluster="staging",namespace="shop",pod="db-0",node="0"}', values: 1x40}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{cluster="prod"}', values: 1200000x40}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{cluster="staging"}', values: 7776000x40}
  - {series: 'podlease_missing_sidecar_pods{cluster="prod"}', values: 1x40}
  - {series: 'podlease_node_list_jump_pods{cluster="prod"}', values: 1x40}
  - {series: 'podlease_redis_pod_stranded{cluster="prod"}', values: 1x40}
  - {series: 'podlease_redis_connections_fill_ratio{cluster="prod"}', values: 1x40}
  - {series: 'podlease_terms_ended_total{cluster="prod",cause="second-holder",planned="false"}', values: 0+1x40}
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x40}
  - {series: 'podlease_active_since_timestamp_seconds{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x40}
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-1"}', values: 1x40}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="PodleaseCertificateExpires",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseMissingSidecar",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseNodeDown",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseNodeListJump",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseNodeUnfit",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseQuorumLost",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseRedisNearlyFull",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseRedisPodStranded",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseRoleKeepsMoving",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseSecondHolder",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseSidecarsSilent",cluster="prod"}', value: 1}
    - {labels: '{alertname="PodleaseTwoActive",cluster="prod"}', value: 1}

- name: only staging has a controller
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x30}
  - {series: 'podlease_is_active{cluster="staging",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x30}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{cluster="staging"}', values: 7776000x30}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 11m
    exp_samples:
    - {labels: '{alertname="PodleaseControllerAbsent",cluster="prod"}', value: 1}

- name: the sidecars have a cluster, and their controller has none
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{cluster="prod",lock="shop/db",namespace="shop",pod="db-0"}', values: 1x30}
  - {series: 'podlease_certificate_expiry_timestamp_seconds', values: 7776000x30}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 11m
    exp_samples: []

- name: the controller has a cluster, and its sidecars have none
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="shop/db",namespace="shop",pod="db-0"}', values: 1x30}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{cluster="prod"}', values: 7776000x30}
  promql_expr_test:
  - expr: group by (alertname, cluster) (max_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 11m
    exp_samples: []
