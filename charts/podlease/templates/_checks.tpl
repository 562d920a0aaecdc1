{{/* Whether the write does not bring or change Velero's label, which stays for good. advice.Write.recovers has the same rule. */}}
{{- define "podlease.isNoRestore" -}}
object.metadata.?labels[?'velero.io/restore-name'].orValue('') in
['', oldObject == null ? '' : oldObject.metadata.?labels[?'velero.io/restore-name'].orValue('')]
{{- end -}}

{{/* The values of podlease.io/inject in the metadata m, as annotation and as label. */}}
{{- define "podlease.injectValues" -}}
[m.?annotations[?'podlease.io/inject'].orValue(''), m.?labels[?'podlease.io/inject'].orValue('')]
{{- end -}}

{{/* The Pod template of the workload o. */}}
{{- define "podlease.templateOf" -}}
(has(o.spec.jobTemplate) ? o.spec.jobTemplate.spec.template : o.spec.template)
{{- end -}}

{{/*
Whether a write must not pass unchecked: it changes a Pod template that asks for the sidecar, or brings a key
of podlease. In templates and places, the written workload comes before the stored one. The pattern for keys is
narrow, so that a workload with a key such as pod-label never needs the controller.
*/}}
{{- define "podlease.needsCheck" -}}
!(request.kind.kind == 'Job' && object.metadata.?ownerReferences.orValue([]).exists(r, r.?controller.orValue(false))) &&
{{ include "podlease.isNoRestore" . }} &&
[[object, oldObject].filter(o, o != null).map(o, {{ include "podlease.templateOf" . }})].all(templates,
[templates[0].?metadata.orValue({})].all(m,
[{{ include "podlease.injectValues" . }}].all(inject,
!('false' in inject) && (
(inject != ['', ''] || m.?annotations[?'podlease.io/mode'].hasValue()) && (oldObject == null || templates[0] != templates[1]) ||
[[object, oldObject].filter(o, o != null).map(o, [o.metadata, o.spec.?jobTemplate.?metadata.orValue({}),
{{ include "podlease.templateOf" . }}.?metadata.orValue({})])].all(places,
[0, 1, 2].exists(n, ['annotations', 'labels'].exists(kind, places[0][n][?kind].orValue({}).exists(key,
key.matches('(?i)^pod.?lease([.][a-z]+)?/') && (oldObject == null || !(key in places[1][n][?kind].orValue({})))))))))))
{{- end -}}
