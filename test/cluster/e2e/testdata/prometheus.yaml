# The scrape jobs stand in for those of the Prometheus Operator. The test fills in the variables.
global: {scrape_interval: 3s, evaluation_interval: 1s}
rule_files: [rules.yaml]
scrape_configs:
- job_name: service-monitor
  metrics_path: /metrics.txt
  kubernetes_sd_configs: &endpoints
  - {role: endpoints, kubeconfig_file: "$KUBECONFIG", namespaces: {names: [$NAMESPACE]}}
  relabel_configs:
  - {action: keep, source_labels: [__meta_kubernetes_service_label_metrics], regex: orders}
  - &service-port {action: keep, source_labels: [__meta_kubernetes_endpoint_port_name], regex: metrics}
- job_name: pod-monitor
  metrics_path: /metrics.txt
  kubernetes_sd_configs: &pods
  - {role: pod, kubeconfig_file: "$KUBECONFIG", namespaces: {names: [$NAMESPACE]}}
  relabel_configs:
  - &pod-port {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics}
  - $CURE
- job_name: forwarded-port
  metrics_path: /metrics.txt
  kubernetes_sd_configs: *pods
  relabel_configs:
  - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: http}
  - $CURE
- job_name: annotation
  metrics_path: /metrics.txt
  kubernetes_sd_configs: *pods
  relabel_configs:
  - {action: keep, source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true"}
  - source_labels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_prometheus_io_port]
    separator: ":"
    target_label: __address__
  - $CURE

# The controls have no cure.
- job_name: control-service
  metrics_path: /metrics.txt
  kubernetes_sd_configs: *endpoints
  relabel_configs:
  - {action: keep, source_labels: [__meta_kubernetes_service_name], regex: orders}
  - *service-port
- job_name: control-pods
  metrics_path: /metrics.txt
  kubernetes_sd_configs: *pods
  relabel_configs: [*pod-port]
