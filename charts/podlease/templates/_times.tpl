{{/*
The rule that the default times break, or nothing. Argument: .Values.sidecar. It repeats the rules of
internal/lease/timing in nanoseconds, and a test compares the two.
*/}}
{{- define "podlease.wrongTimes" -}}
{{- $given := dict -}}
{{- range $name, $value := pick . "ttl" "renewInterval" "stopBudget" "nodeTimeout" "quarantine" -}}
{{- if $value -}}
{{- $_ := set $given $name (include "podlease.seconds" (toString $value) | mulf 1e9 | int64) -}}
{{- end -}}
{{- end -}}
{{- $ms := 1000000 -}}
{{- $ttl := dig "ttl" (mul 10000 $ms) $given -}}
{{- $renew := dig "renewInterval" (div $ttl 5) $given -}}
{{- $stop := dig "stopBudget" (div $ttl 4) $given -}}
{{- $timeout := dig "nodeTimeout" (div $ttl 50 | max (mul 20 $ms) | min (mul 500 $ms)) $given -}}
{{- $longest := dig "quarantine" (mul 30000 $ms) $given -}}
{{- if and $longest (gt $ttl $longest) -}}
sidecar.ttl must be at most sidecar.quarantine, or at most 30s without that value
{{- else if gt $timeout (div $ttl 10) -}}
sidecar.nodeTimeout must be at most a tenth of sidecar.ttl
{{- else if gt (add (mul 3 $renew) $timeout $stop (div $ttl 100)) $ttl -}}
3 × sidecar.renewInterval + sidecar.nodeTimeout + sidecar.stopBudget must fit into 99% of sidecar.ttl
{{- end -}}
{{- end -}}
