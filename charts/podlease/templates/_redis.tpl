{{/*
The name of a quorum's StatefulSet. Arguments: (list . $quorumName).
Kubernetes puts it into a label together with a hash, so more than 52 characters work only if that hash
happens to be short. Such a StatefulSet keeps its name: a second set of nodes would elect a second holder.
*/}}
{{- define "podlease.redisName" -}}
{{- $root := index . 0 -}}
{{- $name := printf "%s-redis-%s" (include "podlease.fullname" $root) (index . 1) -}}
{{- if gt (len $name) 52 -}}
{{- if not (lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name | dig "status" "replicas" 0) -}}
{{- $name = printf "%s-%s" (trunc 43 $name | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- end -}}
{{ $name }}
{{- end -}}

{{/*
The seconds that keep the quorum while one Redis Pod after the other is replaced, as JSON.
Arguments: (list . $quorum).

A sidecar counts a new node a quarantine after it has found it. That takes up to 30 s for a DNS cache,
and 9 s for the Pod's address and the connection. The next node must serve for so long. Kubernetes
deletes it when the new Pod is Ready (readyAfter), and it then keeps serving for the rest (stopAfter).
So a first installation, which waits only for Ready, does not wait for DNS.

If the running Pods stop sooner, as under a shorter quarantine, the new Pods become Ready only after
the whole time. Going back would restart them, so that waits until other values do: the result's
annotations record these values. Argo CD hides the running Pods, so there they may always stop sooner.
*/}}
{{- define "podlease.redisTimes" -}}
{{- $root := index . 0 -}}
{{- $q := index . 1 -}}
{{- $quarantine := include "podlease.seconds" (include "podlease.quarantine" $root) | ceil -}}
{{- $counted := add $quarantine 39 -}}
{{- $readyAfter := max $q.deploy.minReadySeconds (add $quarantine 4) -}}
{{- $stopAfter := max 0 (sub $counted $readyAfter) -}}
{{- $values := omit $q.deploy "keep" "spread" "replicas" | toJson | sha256sum -}}
{{- $readyLate := and ($root.Capabilities.APIVersions.Has "apps/v1/StatefulSet") (not (lookup "v1" "Namespace" "" "default")) -}}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $q.redis -}}
{{- $running := 0 -}}
{{- range .spec.template.spec.containers -}}
{{- $running = max $running (dig "lifecycle" "preStop" "sleep" "seconds" 0 .) -}}
{{- end -}}
{{- $recorded := dig "metadata" "annotations" "checksum/ready-late" "" . -}}
{{- $updating := ne (dig "status" "currentRevision" "" .) (dig "status" "updateRevision" "" .) -}}
{{- $readyLate = or (lt $running $stopAfter) (eq $recorded $values) (and $recorded $updating) -}}
{{- end -}}
{{- $times := dict "readyAfter" $readyAfter "stopAfter" $stopAfter "annotations" dict -}}
{{- if and $readyLate $stopAfter -}}
{{- $times = merge (dict "readyAfter" $counted "annotations" (dict "checksum/ready-late" $values)) $times -}}
{{- end -}}
{{ toJson $times }}
{{- end -}}

{{- define "podlease.quarantine" -}}
{{ .Values.sidecar.quarantine | default "31s" }}
{{- end -}}

{{/*
Stops an upgrade that would start a second set of nodes for a quorum (rule 20). It also stops for a kept
budget: Kubernetes evicts no Pod that has two. Arguments: (list . $quorumName $quorum).
*/}}
{{- define "podlease.checkName" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- $new := (index . 2).redis -}}
{{- $namespace := $root.Release.Namespace -}}
{{- if not (lookup "apps/v1" "StatefulSet" $namespace $new) -}}
{{- $selector := include "podlease.selector" (list $root (printf "redis-%s" $name)) | fromYaml | toJson -}}
{{- $sets := lookup "apps/v1" "StatefulSet" $namespace "" | dig "items" list -}}
{{- $budgets := lookup "policy/v1" "PodDisruptionBudget" $namespace "" | dig "items" list -}}
{{- range $old := concat $sets $budgets -}}
{{- $inUse := ternary (dig "status" "replicas" 0 $old) (include "podlease.isKept" $old) (eq $old.kind "StatefulSet") -}}
{{- if and $inUse (ne $old.metadata.name $new) (eq (dig "spec" "selector" "matchLabels" dict $old | toJson) $selector) -}}
{{- fail (printf "fullnameOverride: the Redis nodes of the quorum %s have the name %s, and these values would start a second set named %s, which could elect a second active Pod: keep the old fullnameOverride, or follow %s/blob/main/docs/redis.md#rename-the-nodes" $name $old.metadata.name $new $root.Chart.Home) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Stops an upgrade that changes a quorum by more than one node (rule 20). Sidecars have the controller's list,
whatever size a user has given the StatefulSet since. Arguments: (list . $quorumName $quorum).
*/}}
{{- define "podlease.checkReplicas" -}}
{{- $root := index . 0 -}}
{{- $q := index . 2 -}}
{{- $installed := include "podlease.installedQuorum" . | fromJson -}}
{{- if eq (dig "aclSecretName" "" $installed) $q.aclSecretName -}}
{{- $have := len $installed.nodes -}}
{{- $want := len $q.nodes -}}
{{- if gt (sub (max $have $want) (min $have $want)) 1 -}}
{{- fail (printf "quorums.%s.deploy.replicas: you ask for %d, but the quorum has %d nodes, so the webhook would refuse each new Pod of a running lock: change one node at a time, as in %s/blob/main/docs/redis.md#change-the-nodes" (index $ 1) $want $have $root.Chart.Home) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A quorum in the controller's live configuration, as JSON. Arguments: (list . $quorumName). */}}
{{- define "podlease.installedQuorum" -}}
{{- $root := index . 0 -}}
{{- $config := lookup "v1" "ConfigMap" $root.Release.Namespace (include "podlease.controller" $root) | dig "data" "config.yaml" "" | fromYaml -}}
{{- dig "quorums" (index . 1) dict $config | toJson -}}
{{- end -}}

{{/*
Stops an upgrade that closes the port of running sidecars, which keep their addresses for life. If the live
Service has both ports, only the plain one may close, and only when new sidecars no longer get it. They get it
with deferTLS, and while a Redis Pod lacks TLS. The Service and the ACL Secret outlast an uninstall.
Arguments: (list . $quorumName $quorum).
*/}}
{{- define "podlease.checkPorts" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- $q := index . 2 -}}
{{- $open := list -}}
{{- range lookup "v1" "Service" $root.Release.Namespace $q.redis | dig "spec" "ports" list -}}
{{- $open = append $open (int .port) -}}
{{- end -}}
{{- $closesTLS := and (has 6380 $open) (not $q.deploy.tls.enabled) -}}
{{- $injectsPlainPort := (include "podlease.installedQuorum" . | fromJson).nodes | join "," | hasSuffix ":6379" -}}
{{- range until (len $q.nodes) -}}
{{- range lookup "v1" "Pod" $root.Release.Namespace (printf "%s-%d" $q.redis .) | dig "spec" "containers" list -}}
{{- if and (eq .name "redis") (not (contains `"redis-tls"` (toJson .ports))) -}}
{{- $injectsPlainPort = true -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $closesPlain := and (has 6379 $open) (or (not (has 6380 $open)) $injectsPlainPort) $q.deploy.tls.only -}}
{{- if and (or $closesTLS $closesPlain) (include "podlease.hasNamespaceUser" (list $root $q)) -}}
{{- $keep := ternary "pass the values of the installation that has left these Redis Pods, because --reuse-values cannot find them" "keep your values with --reuse-values" $root.Release.IsInstall -}}
{{- $change := ternary "off" "on" $closesTLS -}}
{{- fail (printf "quorums.%s.deploy.tls: these values close port %d of %s, so the apps of all sidecars that use it would stop: %s; to turn TLS %s, follow %s/blob/main/docs/redis.md#turn-tls-%s" $name (ternary 6380 6379 $closesTLS) $q.redis $keep $change $root.Chart.Home $change) -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if sidecars may use a quorum. The controller writes a line to the ACL Secret for each namespace
with sidecars (internal/controller/redisusers). Arguments: (list . $quorum).
*/}}
{{- define "podlease.hasNamespaceUser" -}}
{{- $secret := lookup "v1" "Secret" (index . 0).Release.Namespace (index . 1).aclSecretName -}}
{{- if dig "data" "users.acl" "" $secret | b64dec | regexMatch `(?m)^user ns\.` }}true{{ end -}}
{{- end -}}

{{/* Stops an upgrade that the API server would refuse halfway. Arguments: (list . $quorumName $quorum). */}}
{{- define "podlease.checkPersistence" -}}
{{- $q := index . 2 -}}
{{- with lookup "apps/v1" "StatefulSet" (index . 0).Release.Namespace $q.redis -}}
{{- $have := "no volumes" -}}
{{- $want := $have -}}
{{- range .spec.volumeClaimTemplates -}}
{{- $have = include "podlease.describeVolumes" (list .spec.resources.requests.storage .spec.storageClassName) -}}
{{- end -}}
{{- if $q.deploy.persistence.enabled -}}
{{- $want = include "podlease.describeVolumes" (list $q.deploy.persistence.size $q.deploy.persistence.storageClassName) -}}
{{- end -}}
{{- if ne $have $want -}}
{{- fail (printf "quorums.%s.deploy.persistence: you ask for %s, but the StatefulSet %s has %s, and Kubernetes cannot change that: follow %s/blob/main/docs/redis.md#turn-persistence-on" (index $ 1) $want $q.redis $have (index $ 0).Chart.Home) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The mebibytes that a Redis Pod has for data and clients. redis-server itself needs 16 MiB. */}}
{{- define "podlease.redisMemory" -}}
{{- $name := index . 0 -}}
{{- $resources := index . 1 -}}
{{- $limit := dig "limits" "memory" (dig "requests" "memory" "128Mi" $resources) $resources | toString -}}
{{- $memory := include "podlease.mebibytes" $limit | int -}}
{{- if lt $memory 32 -}}
{{- fail (printf "quorums.%s.deploy.resources.limits.memory: %s is too little for a Redis node: give at least 32Mi" $name $limit) -}}
{{- end -}}
{{ sub $memory 16 }}
{{- end -}}

{{/* Arguments: (list $size $storageClassName). */}}
{{- define "podlease.describeVolumes" -}}
volumes of {{ include "podlease.mebibytes" (index . 0) }}Mi{{ with index . 1 }} in the class {{ . }}{{ end }}
{{- end -}}

{{/* The full mebibytes of a quantity such as 1.5Gi. */}}
{{- define "podlease.mebibytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{ divf (mulf (trimSuffix $unit . | float64) (get $units $unit)) 1048576 | int }}
{{- end -}}
