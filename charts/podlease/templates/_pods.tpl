{{/*
Merges a list of maps into YAML that has each key once. A later map wins, and null removes a key. Unlike
merge, it keeps false and 0.
*/}}
{{- define "podlease.merged" -}}
{{- $out := dict -}}
{{- range $map := . -}}
{{- range $key, $value := $map -}}
{{- $_ := set $out $key $value -}}
{{- if kindIs "invalid" $value }}{{ $_ = unset $out $key }}{{ end -}}
{{- end -}}
{{- end -}}
{{ toYaml $out }}
{{- end -}}

{{/* Selects the Pods of a component. Arguments: (list . $component). */}}
{{- define "podlease.selector" -}}
app.kubernetes.io/name: podlease
app.kubernetes.io/instance: {{ toYaml (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end -}}

{{/* Labels of Pods that must start while the webhook is down. Arguments: (list . $component $given). */}}
{{- define "podlease.podLabels" -}}
{{- $fixed := set (include "podlease.selector" . | fromYaml) "podlease.io/inject" "false" -}}
{{- $noMesh := include "podlease.noMesh" (index . 0) | fromYaml -}}
{{ include "podlease.merged" (list (dict "app.kubernetes.io/part-of" "podlease") $noMesh.labels (index . 2) $fixed) }}
{{- end -}}

{{/* Arguments: (list . $annotations $annotationsThatWin). */}}
{{- define "podlease.podAnnotations" -}}
{{- $noMesh := include "podlease.noMesh" (index . 0) | fromYaml -}}
{{ include "podlease.merged" (prepend (rest .) $noMesh.annotations) }}
{{- end -}}

{{/* A dependency runs in the app's namespace, whose mesh would lock the API server and the sidecars out. */}}
{{- define "podlease.noMesh" -}}
{{- if not .Chart.IsRoot -}}
labels: {sidecar.istio.io/inject: "false", istio.io/dataplane-mode: none}
annotations: {linkerd.io/inject: disabled}
{{- end -}}
{{- end -}}

{{- define "podlease.nodeSelector" -}}
{{ include "podlease.merged" (list (dict "kubernetes.io/os" "linux") .) }}
{{- end -}}

{{/* Not empty if the platform gives each Pod its user and groups. */}}
{{- define "podlease.platformAssignsIDs" -}}
{{- $mode := .Values.userIDs | default "auto" -}}
{{- $openShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- if or (eq $mode "platform") (and (eq $mode "auto") $openShift) }}true{{ end -}}
{{- end -}}

{{/* The security context of a Pod. Arguments: (list . $context $defaultID). */}}
{{- define "podlease.podSecurityContext" -}}
{{- $context := index . 1 | default dict -}}
{{- if include "podlease.platformAssignsIDs" (index . 0) -}}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if eq (get $context $key | int) (index $ 2) }}{{ $context = omit $context $key }}{{ end -}}
{{- end -}}
{{- end -}}
{{ include "podlease.merged" (list $context) }}
{{- end -}}

{{/* The security context of the Pods that run podlease's own images. */}}
{{- define "podlease.ownPodSecurityContext" -}}
{{- $default := dict "runAsNonRoot" true "runAsUser" 65532 "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $context := include "podlease.merged" (list $default .Values.podSecurityContext) | fromYaml -}}
{{ include "podlease.podSecurityContext" (list . $context $default.runAsUser) }}
{{- end -}}

{{/* The security context of a container, with the given fields. */}}
{{- define "podlease.securityContext" -}}
{{- $default := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{ include "podlease.merged" (list $default .) }}
{{- end -}}

{{/*
The PriorityClass of Pods, or nothing. Arguments: (list . $priorityClassName).
*/}}
{{- define "podlease.priorityClassName" -}}
{{ index . 1 | default (ternary "podlease" "" (index . 0).Values.priorityClass.enabled) }}
{{- end -}}

{{/*
The user's affinity for the controller, with a preference for different machines unless the user spreads the
Pods. A spread constraint for machines would replace the scheduler's default, which also spreads over zones.
*/}}
{{- define "podlease.controllerAffinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- $spreadByUser := or (kindIs "map" $affinity.podAntiAffinity) .Values.topologySpreadConstraints -}}
{{- if not $spreadByUser -}}
{{- $selector := dict "matchLabels" (include "podlease.controllerSelector" . | fromYaml) -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
{{- /* Kubernetes 1.30 drops this field, so Argo CD would always find a difference. */ -}}
{{- if semverCompare ">= 1.31.0-0" .Capabilities.KubeVersion.Version -}}
{{- $_ := set $term "matchLabelKeys" (list "pod-template-hash") -}}
{{- end -}}
{{- $preferred := list (dict "weight" 100 "podAffinityTerm" $term) -}}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" $preferred) -}}
{{- end -}}
{{ toYaml $affinity }}
{{- end -}}
