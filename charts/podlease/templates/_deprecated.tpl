{{/*
Rewrites the values of the first release to today's, in place. Each template calls it first, and more calls
change nothing. Only that release has controller.image among its defaults.
*/}}
{{- define "podlease.upgradeValues" -}}
{{- $defaults := .Files.Get "added-values.yaml" | fromYaml -}}
{{- if hasKey .Values.controller "image" -}}
{{- include "podlease.addMissing" (list .Values (deepCopy $defaults)) -}}
{{- end -}}
{{- range $old, $new := include "podlease.deprecatedValues" . | fromJson -}}
{{- include "podlease.moveValue" (list $.Values $new (get $.Values.controller $old) $defaults) -}}
{{- end -}}
{{- end -}}

{{/* The deprecated keys under "controller" that are in use, each with its successor, as JSON. */}}
{{- define "podlease.deprecatedValues" -}}
{{- $used := dict -}}
{{- range list "replicas" "image" "resources" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "podAnnotations" "podLabels" "serviceAccount" "podDisruptionBudget" -}}
{{- if hasKey $.Values.controller . -}}
{{- $_ := set $used . (ternary "replicaCount" . (eq . "replicas")) -}}
{{- end -}}
{{- end -}}
{{- toJson $used -}}
{{- end -}}

{{/* Adds the keys that a map lacks. Unlike merge, it keeps false and 0. Arguments: (list $map $defaults). */}}
{{- define "podlease.addMissing" -}}
{{- $map := index . 0 -}}
{{- range $key, $default := index . 1 -}}
{{- if not (hasKey $map $key) -}}
{{- $_ := set $map $key $default -}}
{{- else if kindIs "map" (get $map $key) -}}
{{- include "podlease.addMissing" (list (get $map $key) $default) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Copies a deprecated value to each field of its successor that still has its default.
Arguments: (list $map $key $deprecatedValue $defaultsOfTheMap).
*/}}
{{- define "podlease.moveValue" -}}
{{- $map := index . 0 -}}
{{- $key := index . 1 -}}
{{- $value := index . 2 -}}
{{- $default := get (index . 3) $key -}}
{{- $current := get $map $key -}}
{{- if and (kindIs "map" $value) (kindIs "map" $current) -}}
{{- range $field, $part := $value -}}
{{- include "podlease.moveValue" (list $current $field $part ($default | default dict)) -}}
{{- end -}}
{{- else if or (eq (toJson $current) (toJson $default)) (not (or $current $default)) -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $map $key -}}
{{- else -}}
{{- $_ := set $map $key $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
