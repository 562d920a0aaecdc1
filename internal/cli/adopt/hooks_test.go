package adopt_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/podlease/podlease/internal/cli/adopt"
)

const workloadWithAccount = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}, annotations: {%s}}
    spec: {containers: [{name: app, image: app, command: [/app]}], %s}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: %s, annotations: {%s}}
`

func TestAServiceAccountThatIsAHookGetsAWarning(t *testing.T) {
	const uses, helm = "serviceAccountName: shop", "helm.sh/hook: 'pre-install,pre-upgrade'"
	for name, tc := range map[string]struct{ field, account, annotations, hookOf string }{
		"Helm replaces it":              {uses, "shop", helm, "Helm"},
		"Argo CD replaces it":           {uses, "shop", "argocd.argoproj.io/hook: PreSync", "Argo CD"},
		"the deprecated field names it": {"serviceAccount: shop", "shop", helm, "Helm"},
		"it is the default":             {"", "default", helm, "Helm"},
		"its weight lacks quotes":       {uses, "shop", helm + ", helm.sh/hook-weight: -5", "Helm"},
		"Argo CD skips it":              {uses, "shop", "argocd.argoproj.io/hook: Skip", ""},
		"it is no hook":                 {uses, "shop", "", ""},
		"the hook has another account":  {uses, "RELEASE-NAME", helm, ""},
	} {
		for mode, wish := range map[string]adopt.Wish{"": {}, "podlease.io/mode: worker": {Check: true}} {
			plan := adopt.Decide(factsOf(t, fmt.Sprintf(workloadWithAccount, mode, tc.field, tc.account, tc.annotations)), wish)
			warns := strings.Contains(fmt.Sprint(plan.Warnings), "is a hook of "+tc.hookOf)
			if warns != (tc.hookOf != "") || len(plan.Blockers) > 0 {
				t.Errorf("%s, with %q: warnings %q and blockers %q, want a hook of %q and no blocker",
					name, mode, plan.Warnings, plan.Blockers, tc.hookOf)
			}
		}
	}
}
