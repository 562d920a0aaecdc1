package chart_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/podlease/podlease/internal/lease/timing"

	. "github.com/onsi/gomega"
)

func TestTheNotesWarnAboutExactlyTheTimesThatTheWebhookRefuses(t *testing.T) {
	cases := []map[string]string{{}}
	for name, values := range map[string][]string{
		"ttl": {"500ms", "30s", "30.5s", "1m"}, "renewInterval": {"100ms", "2.4s", "2401ms"},
		"stopBudget": {"0s", "3.7s", "3701ms", "20s"}, "nodeTimeout": {"50ms", "1s", "1001ms"},
		"quarantine": {"0s", "9s", "1m0s"},
	} {
		for _, without := range cases {
			for _, value := range values {
				cases = append(cases, labels.Merge(without, labels.Set{name: value}))
			}
		}
	}
	g, dir := NewWithT(t), t.TempDir()
	list, err := json.Marshal(cases)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.CopyFS(dir, os.DirFS(chart))).To(Succeed())
	put(t, filepath.Join(dir, "templates", "cases.yaml"), "{{ range fromJsonArray `"+string(list)+"` }}\n"+
		`rule: "{{ include "podlease.wrongTimes" . }}"{{ end }}`)
	rules := regexp.MustCompile(`rule: "(.*)"`).
		FindAllStringSubmatch(manifests(t, dir, "--show-only=templates/cases.yaml"), -1)
	g.Expect(rules).To(HaveLen(len(cases)))
	settings := map[string]timing.Setting{
		"ttl": timing.TTL, "renewInterval": timing.RenewInterval, "stopBudget": timing.StopBudget,
		"nodeTimeout": timing.NodeTimeout, "quarantine": timing.Quarantine,
	}
	for n, values := range cases {
		given := timing.Given{}
		for name, value := range values {
			given[settings[name]], _ = time.ParseDuration(value)
		}
		warns := rules[n][1] != ""
		g.Expect(warns).To(Equal(given.Check() != nil), "%v: the notes say %q", values, rules[n][1])
	}
}
