{{- /*
Stops a second installation. It would take over the webhooks and the rights of the first one, and overwrite
the passwords in each namespace. Helm refuses to take over objects, but Flux turns that check off.
*/ -}}
{{- with lookup "admissionregistration.k8s.io/v1" "MutatingWebhookConfiguration" "" "podlease" -}}
{{- /* An installation by Argo CD or kubectl names no release, so only its namespace can differ. */ -}}
{{- $served := .webhooks | default (list dict) | first | dig "clientConfig" "service" "namespace" $.Release.Namespace -}}
{{- $namespace := dig "metadata" "annotations" "meta.helm.sh/release-namespace" $served . -}}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" . -}}
{{- if or (ne $namespace $.Release.Namespace) (ne ($release | default $.Release.Name) $.Release.Name) -}}
{{- $owner := ternary "" (printf " by the release %s" $release) (empty $release) -}}
{{- fail (printf "release %s: podlease is already installed in the namespace %s%s, and a second installation would overwrite its webhooks and its Secrets: use that installation, which serves all namespaces, or uninstall it first; in a parent chart, turn the dependency off" $.Release.Name $namespace $owner) -}}
{{- end -}}
{{- end -}}
