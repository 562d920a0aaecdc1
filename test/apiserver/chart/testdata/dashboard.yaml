# Tests of the dashboard with promtool, in the notation of alerts.yaml. An "expr" names a panel and one of its
# queries. The dashboard shows the last 6 hours.
tests:
- name: a lock that is 11 minutes old was paused for 240 s
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="a/young",pod="0"}', values: 1x7 0x7 1x6}
  - {series: 'podlease_active_since_timestamp_seconds{lock="a/young",pod="0"}', values: 1x7 0x7 480x6}
  - {series: 'podlease_is_active{lock="a/young",pod="1"}', values: 0x22}
  promql_expr_test:
  - {expr: Time without an active Pod A, eval_time: 11m, exp_samples: [{labels: '{lock="a/young"}', value: 240}]}

- name: a CronJob has no Pod between its runs, and one run waits for 30 s
  interval: 30s
  input_series:
  - {series: 'podlease_is_active{lock="a/cron",pod="0"}', values: 1 1 stale}
  - {series: 'up{lock_hash="cron",pod="0"}', values: 1 1 stale}
  - {series: 'podlease_is_active{lock="a/cron",pod="1"}', values: _x120 0 1 stale}
  - {series: 'up{lock_hash="cron",pod="1"}', values: _x120 1 1 stale}
  promql_expr_test:
  - {expr: Time without an active Pod A, eval_time: 90m, exp_samples: [{labels: '{lock="a/cron"}', value: 30}]}
  - {expr: Time without an active Pod B, eval_time: 90m}
  - {expr: Active Pods A, eval_time: 90m}

- name: after a clean hand-over, Prometheus scrapes the old holder first
  interval: 15s
  input_series:
  - {series: 'podlease_is_active{lock="a/b",pod="old"}', values: 1 _ 1 _ 0 _ 0 _ 0}
  - {series: 'podlease_is_active{lock="a/b",pod="new"}', values: _ 0 _ 0 _ 1 _ 1}
  - {series: 'podlease_active_since_timestamp_seconds{lock="a/b",pod="new"}', values: _ 0 _ 0 _ 50 _ 50}
  promql_expr_test:
  - {expr: Time without an active Pod A, eval_time: 2m, exp_samples: [{labels: '{lock="a/b"}', value: 0}]}
  - {expr: Which Pod was active A, eval_time: 2m, exp_samples: [{labels: '{lock="a/b",pod="new"}', value: 1}]}

- name: a second holder is listed, but not the last sample of a deleted Pod
  interval: 30s
  input_series:
  - {series: 'podlease_active_since_timestamp_seconds{lock="a/b",pod="deleted"}', values: 1 1}
  - {series: 'podlease_active_since_timestamp_seconds{lock="a/b",pod="second"}', values: 0 20 20}
  - {series: 'podlease_active_since_timestamp_seconds{lock="a/b",pod="new"}', values: 0 0 50}
  promql_expr_test:
  - expr: Active Pods A
    eval_time: 70s
    exp_samples: [{labels: '{lock="a/b",pod="new"}', value: 50000}, {labels: '{lock="a/b",pod="second"}', value: 20000}]

- name: both sidecars are silent for 8 minutes, and one for longer
  interval: 1m
  input_series:
  - {series: 'podlease_is_active{lock="a/b",pod="0"}', values: 1 1 stale _x7 1x5}
  - {series: 'up{lock_hash="b",pod="0"}', values: 1 1 0x7 1x5}
  - {series: 'podlease_is_active{lock="a/b",pod="1"}', values: 0 stale}
  - {series: 'up{lock_hash="b",pod="1"}', values: 1 0x14}
  promql_expr_test:
  - {expr: Time without an active Pod B, eval_time: 15m, exp_samples: [{labels: '{lock="a/b"}', value: 480}]}

- name: each end counts once, also in a young Pod, after a failed scrape and after a restart
  interval: 30s
  input_series:
  - {series: 'podlease_terms_ended_total{lock="a/b",pod="0",cause="step-down"}', values: 0x3 1x3 stale 1x12}
  - {series: 'podlease_terms_ended_total{lock="a/b",pod="0",cause="cordon"}', values: 0x20}
  - {series: 'podlease_terms_ended_total{lock="a/b",pod="1",cause="app-failed"}', values: 0 4 stale}
  - {series: 'podlease_terms_ended_total{lock="a/b",pod="2",cause="pause"}', values: 0x3 1x3 0x3 1x3 stale}
  - {series: 'podlease_expired_terms_total{lock="a/b",pod="1"}', values: 0 1 stale}
  - {series: 'podlease_expired_terms_total{lock="a/b",pod="2"}', values: 0x3 1x3 0x3 1x3 stale}
  promql_expr_test:
  - {expr: Fail-overs A, eval_time: 10m, exp_samples: [{labels: '{lock="a/b"}', value: 3}]}
  - expr: Ends of terms by cause A
    eval_time: 10m
    exp_samples:
    - {labels: '{lock="a/b",cause="step-down"}', value: 1}
    - {labels: '{lock="a/b",cause="app-failed"}', value: 4}
    - {labels: '{lock="a/b",cause="pause"}', value: 2}

- name: one of two sidecars does not reach a Redis node, and another node is ineligible
  input_series:
  - {series: 'podlease_node_up{pod="a",node="0"}', values: 1}
  - {series: 'podlease_node_fit{pod="a",node="0"}', values: 1}
  - {series: 'podlease_node_up{pod="b",node="0"}', values: 0}
  - {series: 'podlease_node_fit{pod="b",node="0"}', values: 1}
  - {series: 'podlease_node_up{pod="a",node="1"}', values: 1}
  - {series: 'podlease_node_fit{pod="a",node="1"}', values: 0}
  interval: 30s
  promql_expr_test:
  - {expr: Redis nodes A, exp_samples: [{labels: '{node="0"}', value: 0.5}, {labels: '{node="1"}', value: 0}]}

- name: durations, and the certificate that expires first
  interval: 30s
  input_series:
  - {series: 'podlease_renew_duration_seconds_bucket{le="0.5"}', values: 0+30x10}
  - {series: 'podlease_renew_duration_seconds_bucket{le="+Inf"}', values: 0+30x10}
  - {series: 'podlease_admission_duration_seconds_bucket{le="1"}', values: 0+30x10}
  - {series: 'podlease_admission_duration_seconds_bucket{le="+Inf"}', values: 0+30x10}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="a"}', values: 1000x10}
  - {series: 'podlease_certificate_expiry_timestamp_seconds{pod="b"}', values: 2000x10}
  promql_expr_test:
  - {expr: Renewals A, eval_time: 5m, exp_samples: [{value: 0.25}]}
  - {expr: Renewals B, eval_time: 5m, exp_samples: [{value: 0.495}]}
  - {expr: Admission A, eval_time: 5m, exp_samples: [{value: 0.5}]}
  - {expr: Admission B, eval_time: 5m, exp_samples: [{value: 0.99}]}
  - {expr: Certificate of the webhooks A, eval_time: 5m, exp_samples: [{value: 700}]}
