package chart_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/gomega"
)

// These tests check what the chart tells Argo CD. test/cluster/gitops checks what Argo CD then does.

const syncWave = "argocd.argoproj.io/sync-wave"

// annotationsOf renders a chart, and returns all annotations of its objects by kind/name.
func annotationsOf(t *testing.T, path string, flags ...string) map[string]map[string]string {
	t.Helper()
	found := map[string]map[string]string{}
	for _, text := range separator.Split(manifests(t, path, append(flags, "--skip-tests")...), -1) {
		var o metav1.PartialObjectMetadata
		NewWithT(t).Expect(yaml.Unmarshal([]byte(text), &o)).To(Succeed())
		if o.Labels["app.kubernetes.io/name"] == "podlease" {
			found[o.Kind+"/"+o.Name] = o.Annotations
		}
	}
	return found
}

func TestArgoCDKeepsWhatHelmKeeps(t *testing.T) {
	g := NewWithT(t)
	kept := HaveKeyWithValue("helm.sh/resource-policy", "keep")
	notPruned := HaveKeyWithValue("argocd.argoproj.io/sync-options", "Prune=false")
	inSync := HaveKeyWithValue("argocd.argoproj.io/compare-options", "IgnoreExtraneous")
	g.Expect(annotationsOf(t, chart)).To(And(
		HaveEach(Or(And(kept, notPruned, inSync), Not(Or(kept, notPruned, inSync)))),
		HaveKeyWithValue("PodDisruptionBudget/podlease-redis-default", kept)))
}

func TestArgoCDGetsAReplacementForEachKeptPolicyThatIsOff(t *testing.T) {
	const (
		off   = "--set=admissionPolicy.enabled=false,networkPolicy.enabled=false"
		kinds = "--api-versions=admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy," +
			"networking.k8s.io/v1/NetworkPolicy"
	)
	g := NewWithT(t)
	without, with := annotationsOf(t, chart, off), annotationsOf(t, chart, off, kinds)
	g.Expect(without).NotTo(HaveKey(ContainSubstring("Policy")))
	for name, annotations := range annotationsOf(t, chart) {
		if _, stays := without[name]; !stays && annotations["helm.sh/resource-policy"] == "keep" {
			g.Expect(with).To(HaveKeyWithValue(name, BeEmpty()))
		}
	}
}

func TestADependencyComesBeforeTheWorkloadsAndAfterWhatItNeeds(t *testing.T) {
	parent := parentChart(t)
	for value, want := range map[string]struct{ pods, rest string }{
		"replicaCount=2":                                             {"-100", "-100"},
		"imagePullSecrets[0].name=pull":                              {"0", "-100"},
		"webhook.certificate.secretName=own":                         {"0", "-100"},
		"quorums.default.deploy.priorityClassName=high":              {"0", "-100"},
		"imagePullSecrets[0].name=pull,podlease.syncWave=-5":         {"-5", "-100"},
		"serviceAccount.create=false,podlease.serviceAccount.name=a": {"0", "-100"},
		"syncWave=-200":                                              {"-200", "-200"},
	} {
		g := NewWithT(t)
		got := annotationsOf(t, parent, "--set=podlease."+value)
		for _, name := range []string{
			"Deployment/podlease-controller", "StatefulSet/podlease-redis-default",
			"ValidatingWebhookConfiguration/podlease", // it refuses workloads until the controller runs
		} {
			g.Expect(got[name]).To(HaveKeyWithValue(syncWave, want.pods), value)
			delete(got, name)
		}
		g.Expect(got).To(HaveEach(HaveKeyWithValue(syncWave, want.rest)), value)
	}
	NewWithT(t).Expect(annotationsOf(t, chart)).To(HaveEach(Not(HaveKey(syncWave))), "a chart of its own has no waves")
}
