{{- /*
podlease.activeAmong takes a query of kube-state-metrics, and returns a query for the active ones among its Pods.

Clusters can have Pods of the same name, so series with the same label "cluster" match first. The series without such
a partner then match by the Pod's name alone. Otherwise, an alert would be silent if only one side has that label.
*/ -}}
{{- define "podlease.activeAmong" -}}
podlease_is_active == 1 and on (cluster, namespace, pod) ({{ . }})
{{- "" }} or (podlease_is_active == 1 unless on (cluster, namespace, pod) kube_pod_status_ready{condition="true"})
{{- "" }} and on (namespace, pod) ({{ . }} unless on (cluster, namespace, pod) podlease_is_active)
{{- end -}}
