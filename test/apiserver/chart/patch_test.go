package chart_test

import (
	"path/filepath"
	"strings"

	. "github.com/onsi/gomega"
)

const botManifest = `apiVersion: apps/v1
kind: Deployment
metadata: {name: bot}
spec:
  selector: {matchLabels: {app: bot}}
  template:
    metadata: {labels: {app: bot}}
    spec: {containers: [{name: bot, image: "bot:TAG", command: [/bot]}]}
`

func keepsPatch(i installation) {
	const page, section = "how-to/adopt.md", "A chart without a value for annotations"
	bot := i.t.TempDir()
	put(i.t, filepath.Join(bot, "Chart.yaml"), "{apiVersion: v2, name: bot, version: 1.0.0}")
	put(i.t, filepath.Join(bot, "templates", "bot.yaml"), strings.Replace(botManifest, "TAG", "{{ .Values.tag }}", 1))
	release := func(flags ...string) {
		i.helm(append([]string{"upgrade", "--install", "bot", bot, "--create-namespace"}, flags...)...)
	}
	stored := func() []string {
		return i.kubectl("get", "deployment/bot", `--output=jsonpath={..image} {.spec.template..podlease\.io/mode}`)
	}
	defer i.helm("uninstall", "bot")

	release("--set=tag=1")
	patch := strings.Fields(strings.ReplaceAll(documented(i.t, page, section, "sh")[0], "'", ""))
	i.kubectl(patch[1:]...)
	release("--set=tag=2")
	i.Expect(stored()).To(HaveExactElements("bot:2", "worker"))
	i.helm("rollback", "bot", "1")
	i.Expect(stored()).To(HaveExactElements("bot:1", "worker"))
	force := map[string][]string{"helm": {"--force"}, "helm4": {"--force-replace", "--server-side=false"}}
	release(append(force[i.helmTool], "--set=tag=3")...)
	i.Expect(stored()).To(HaveExactElements("bot:3"))

	overlay := i.t.TempDir()
	put(i.t, filepath.Join(overlay, "bot.yaml"), botManifest)
	put(i.t, filepath.Join(overlay, "kustomization.yaml"),
		"resources: [bot.yaml]\n"+documented(i.t, page, section, "yaml")[0])
	i.Expect(strings.Join(i.kubectl("kustomize", overlay), " ")).
		To(ContainSubstring("annotations: podlease.io/mode: worker"))
}
