apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: {{.Name}}
  namespace: argocd
  annotations: {argocd.argoproj.io/sync-wave: "{{.Wave}}"}
  finalizers: [resources-finalizer.argocd.argoproj.io]
spec:
  project: default
  source:
    repoURL: {{.Repository}}
    targetRevision: main
    path: {{.Path}}
    {{- if .Values}}
    helm:
      {{- with .ReleaseName}}
      releaseName: {{.}}
      {{- end}}
      valueFiles: [{{range .ValueFiles}}{{.}}, {{end}}]
      parameters:
      {{- range $name, $value := .Values}}
      - {name: "{{$name}}", value: "{{$value}}"}
      {{- end}}
    {{- end}}
  destination: {server: "https://kubernetes.default.svc", namespace: {{.Namespace}}}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ServerSideApply={{.ServerSideApply}}]
