package adopt_test

import (
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/pod/annotations"
)

func TestEachGatedStatefulSetGetsOneWarningAboutItsLastGoodPod(t *testing.T) {
	const manifest = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: dns, labels: {LABELS}}
spec:
  podManagementPolicy: Parallel
  SPEC
  selector: {matchLabels: {app: dns}}
  template:
    metadata: {labels: {app: dns}}
    spec:
      containers:
      - {name: app, image: app, command: [/app], ports: [{containerPort: 53, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: dns}
spec: {selector: {app: dns}, ports: [{port: 53, protocol: UDP}]}
`
	for name, spec := range map[string]string{
		"it is scaled down":            "replicas: 0",
		"it gets a standby":            "replicas: 1",
		"it has three replicas":        "replicas: 3",
		"a claim keeps a standby away": "volumeClaimTemplates: [{metadata: {name: data}}]",
		"it is updated by hand":        "updateStrategy: {type: OnDelete}",
	} {
		for _, labels := range []string{"", "heritage: Helm, release: r"} {
			facts := factsOf(t, strings.NewReplacer("SPEC", spec, "LABELS", labels).Replace(manifest))
			plan := adopt.Decide(facts, adopt.Wish{Mode: annotations.ModeWorker})
			warnings := strings.Join(plan.Warnings, "\n")
			if plan.Annotations[annotations.Readiness] == "" || strings.Count(warnings, "replaces the last good Pod") != 1 {
				t.Errorf("%s, labels {%s}: want gating and one warning about its cost, got %v and:\n%s",
					name, labels, plan.Annotations, warnings)
			}
		}
	}
}

func TestAWorkerNeedsTheAnnotationInPlaceOfItsProbeOfTheRole(t *testing.T) {
	facts := factsOf(t, `
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger}
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxUnavailable: 1}}
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}, annotations: {podlease.io/inject: "true"}}
    spec:
      containers:
      - name: app
        image: app
        command: [/app]
        ports: [{containerPort: 8080}]
        readinessProbe: {httpGet: {path: /leader, port: 8484}}
---
apiVersion: v1
kind: Service
metadata: {name: ledger}
spec: {selector: {app: ledger}, ports: [{port: 8080}]}
`)
	plan := adopt.Decide(facts, adopt.Wish{Mode: annotations.ModeWorker})
	if plan.Annotations[annotations.Readiness] != annotations.ReadinessActive {
		t.Errorf("the plan adds only %v", plan.Annotations)
	}
}
