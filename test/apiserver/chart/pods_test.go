package chart_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	. "github.com/onsi/gomega"
)

// pods renders the chart with flags of helm, and returns its Pods by the names of their owners.
func pods(t *testing.T, flags ...string) map[string]corev1.PodTemplateSpec {
	t.Helper()
	found := map[string]corev1.PodTemplateSpec{}
	for _, o := range objects(t, []byte(manifests(t, chart, flags...))) {
		var owner appsv1.ReplicaSet
		switch o.GetKind() {
		case "Pod":
			NewWithT(t).Expect(yaml.Unmarshal([]byte(show(o)), &owner.Spec.Template)).To(Succeed())
		case "Deployment", "StatefulSet":
			NewWithT(t).Expect(yaml.Unmarshal([]byte(show(o)), &owner)).To(Succeed())
		default:
			continue
		}
		found[o.GetName()] = owner.Spec.Template
	}
	return found
}

func TestAllPodsSelectLinuxAndUseThePullSecrets(t *testing.T) {
	NewWithT(t).Expect(pods(t, "--set=imagePullSecrets[0].name=pull")).To(And(HaveLen(3),
		HaveEach(HaveField("Spec.NodeSelector", HaveKeyWithValue(corev1.LabelOSStable, "linux"))),
		HaveEach(HaveField("Spec.ImagePullSecrets", ConsistOf(HaveField("Name", "pull"))))))
}

func TestAPlatformCanChooseTheUserOfAllPods(t *testing.T) {
	const openShift = "--api-versions=security.openshift.io/v1"
	g := NewWithT(t)
	withoutIDs := HaveEach(HaveField("Spec.SecurityContext", &corev1.PodSecurityContext{
		RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}))
	g.Expect(pods(t, openShift)).To(withoutIDs)
	g.Expect(pods(t, "--set=userIDs=platform")).To(withoutIDs)
	g.Expect(pods(t)).To(HaveEach(HaveField("Spec.SecurityContext.RunAsUser", Not(BeNil()))))
	g.Expect(pods(t, openShift, "--set=userIDs=fixed")).To(Equal(pods(t)))
	g.Expect(pods(t, openShift, onAllPods("podSecurityContext.runAsUser=1000680000"))).
		To(HaveEach(HaveField("Spec.SecurityContext.RunAsUser", new(int64(1000680000)))))
}

func onAllPods(value string) string { return "--set=" + value + ",quorums.default.deploy." + value }

func TestAFieldOfASecurityContextKeepsTheOtherDefaults(t *testing.T) {
	NewWithT(t).Expect(pods(t, onAllPods("securityContext.readOnlyRootFilesystem=false"))).
		To(HaveEach(HaveField("Spec.Containers", HaveEach(HaveField("SecurityContext", &corev1.SecurityContext{
			ReadOnlyRootFilesystem: new(false), AllowPrivilegeEscalation: new(false),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		})))))
}

// The function objects fails the test if a key repeats.
func TestLabelsRepeatNoKeyAndBreakNoSelector(t *testing.T) {
	const labels = `={"app.kubernetes.io/name":"a","app.kubernetes.io/component":"b",` +
		`"app.kubernetes.io/part-of":"shop","grafana_dashboard":"1"}`
	flags := []string{
		"--set-json=commonLabels" + labels, "--set-json=podLabels" + labels,
		"--set-json=quorumDefaults.deploy.podLabels" + labels, "--set=metrics.dashboard.enabled=true",
	}
	for _, part := range []string{"serviceMonitor", "podMonitor", "prometheusRule"} {
		flags = append(flags, "--set-json=metrics."+part+".enabled=true,metrics."+part+".labels"+labels)
	}
	NewWithT(t).Expect(pods(t, flags...)).To(HaveEach(HaveField("Labels", And(
		HaveKeyWithValue("app.kubernetes.io/part-of", "shop"), HaveKeyWithValue("app.kubernetes.io/name", "podlease"),
		HaveKeyWithValue("app.kubernetes.io/component", BeElementOf("controller", "redis-default", "test"))))))
}

func TestOnlyNamesThatAreTooLongGetShorter(t *testing.T) {
	g := NewWithT(t)
	longest := strings.Repeat("a", 38)
	g.Expect(pods(t, "--set=fullnameOverride="+longest)).To(HaveKey(longest + "-redis-default"))

	found := pods(t, "--set=fullnameOverride="+longest+"a,quorums.default2.deploy.enabled=true")
	g.Expect(found).To(HaveLen(4), "each quorum needs its own name")
	g.Expect(found).NotTo(HaveKey(MatchRegexp(`.{53}`)))
}

func TestADotInTheReleaseNameReachesNoServiceName(t *testing.T) {
	out, err := run(t, "helm", "template", "my.app", chart, "--namespace=shop", "--kube-version=1.37.0")
	NewWithT(t).Expect(objects(t, out), err).To(HaveKey("Service/shop/my-app-podlease-webhook"))
}
