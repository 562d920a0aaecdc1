{{/*
The matchConditions of the webhook for podlease.io/standbys. They let only those writes call it whose count it
may change: advice.Write.Decide has the same rule. In the last one, standbys[0] is what the written workload
asks for, and standbys[1] what the stored one does.
*/}}
{{- define "podlease.changesStandbys" -}}
- name: has-the-annotation
  expression: >-
    [object, oldObject].exists(o, o != null &&
    o.spec.template.?metadata.?annotations[?'podlease.io/standbys'].hasValue())
- name: not-being-deleted
  expression: "!has(object.metadata.deletionTimestamp)"
- name: may-change-the-count
  expression: >-
    [[object, oldObject].map(o, o == null ? 0 :
    {{- include "podlease.standbysOf" . | nindent 4 }})].all(standbys,
    object.spec.replicas == 1 ? standbys[0] > 0 :
    standbys[1] > 0 && standbys[1] != standbys[0] && [object, oldObject].all(o, o.spec.replicas == 1 + standbys[1]))
{{- end -}}

{{/*
The standbys that the workload o asks for, as advice.Workload.Standbys counts them. A Pod that
webhook.objectSelector leaves out gets no sidecar, so it is no standby.
*/}}
{{- define "podlease.standbysOf" -}}
[o.spec.template.?metadata.orValue({})].map(m,
m.?annotations[?'podlease.io/standbys'].orValue('').matches('^[1-9]$') &&
m.annotations[?'podlease.io/on-loss'].orValue(
m.annotations[?'podlease.io/mode'].orValue('') in ['worker', 'server', 'cron'] ? 'exec' : '') == 'exec' &&
[[m.annotations[?'podlease.io/inject'].orValue(''), m.?labels[?'podlease.io/inject'].orValue('')]].all(inject,
!('false' in inject) && ('true' in inject || 'podlease.io/mode' in m.annotations)) &&
{{- range (include "podlease.replaceableSelector" .Values.webhook.objectSelector | fromJson).matchExpressions }}
{{ has .operator (list "NotIn" "DoesNotExist") | ternary "!" "" }}m.?labels[?{{ toJson .key }}]
{{- if .values }}.optMap(v, v in {{ toJson .values }}).orValue(false){{ else }}.hasValue(){{ end }} &&
{{- end }}
!o.metadata.?ownerReferences.orValue([]).exists(r, r.?controller.orValue(false))
? int(m.annotations['podlease.io/standbys']) : 0)[0]
{{- end -}}
