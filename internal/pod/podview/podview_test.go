package podview_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

const injected = `{"lock":"shop/status"}`

// podWith returns the Pod shop/web-0 with this podlease.io/status, and these flags of its sidecar.
func podWith(status string, flags ...string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "shop", Name: "web-0",
			Annotations: map[string]string{annotations.Status: status, annotations.Lock: "shop/annotation"},
		},
		Spec: corev1.PodSpec{InitContainers: []corev1.Container{{Name: podview.ContainerName, Args: flags}}},
	}
}

func TestTheSidecarsFlagNamesTheLock(t *testing.T) {
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		want string
	}{
		"a user has edited the annotations":  {podWith(injected, "--lock=shop/flag"), "shop/flag"},
		"an injected Pod has no flag":        {podWith(injected), "shop/status"},
		"a manifest has only the annotation": {podWith(""), "shop/annotation"},
		"nothing names a lock":               {&corev1.Pod{}, ""},
	} {
		if got := podview.LockName(c.pod); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAPodHasOnlyItsOwnIdentity(t *testing.T) {
	inWest, withID := podWith(injected, "--cluster-name=west"), podWith(injected)
	withID.Spec.InitContainers[0].Env = []corev1.EnvVar{{Name: podview.ClusterIDVariable, Value: "0ddba11f"}}
	for name, c := range map[string]struct {
		pod      *corev1.Pod
		identity string
		want     bool
	}{
		"the default identity":            {podWith(injected), "shop/web-0", true},
		"another Pod":                     {podWith(injected), "shop/web-1", false},
		"no holder":                       {podWith(injected), "", false},
		"a chosen identity":               {podWith("", "--identity=blue"), "blue", true},
		"the cluster's name":              {inWest, "west/shop/web-0", true},
		"a namesake in another cluster":   {inWest, "east/shop/web-0", false},
		"only the other cluster is named": {podWith(injected), "east/shop/web-0", false},
		"a manifest may hide that name":   {podWith(""), "west/shop/web-0", true},
		"a manifest shows that name":      {podWith("", "--cluster-name=west"), "east/shop/web-0", false},
		"the cluster's ID":                {withID, "shop/web-0@0ddba11f", true},
		"a namesake with a different ID":  {withID, "shop/web-0@12345678", false},
	} {
		if got := podview.HasIdentity(c.pod, c.identity); got != c.want {
			t.Errorf("%s: got %v for %q, want %v", name, got, c.identity, c.want)
		}
	}
}

func TestOnlyADeploymentsPodLosesTheHashOfItsOwner(t *testing.T) {
	for _, c := range []struct{ apiVersion, kind, want string }{
		{"apps/v1", "ReplicaSet", "web"},
		{"apps/v1", "StatefulSet", "web-5d"},
		{"example.com/v1", "ReplicaSet", "web-5d"},
	} {
		pod := podWith(injected)
		pod.Labels = map[string]string{"pod-template-hash": "5d"}
		pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: c.apiVersion, Kind: c.kind, Name: "web-5d"}}
		if got := podview.WorkloadName(pod); got != c.want {
			t.Errorf("%s of %s: got %q, want %q", c.kind, c.apiVersion, got, c.want)
		}
	}
}

func TestAProbedContainerIsReportedUnreadyOnlyAfterARestart(t *testing.T) {
	for restarts, want := range []string{"proxy", "app,proxy"} {
		pod := podWith(`{"lock":"shop/web","verdicts":{"always":"proxy,cache","afterRestart":"app"}}`)
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{
			{Name: "app", RestartCount: int32(restarts)}, {Name: "proxy"}, {Name: "cache", Ready: true}, {Name: "logs"},
		}
		if got := podview.Unready(pod); got != want {
			t.Errorf("after %d restarts: got %q, want %q", restarts, got, want)
		}
	}
}

func TestAProbeOfTheRoleDoesNotKeepAStandbyFromTakingOver(t *testing.T) {
	pod := podWith(`{"lock":"shop/web","roleProbes":["app"],"verdicts":{"always":"app"}}`)
	pod.Annotations[annotations.Readiness] = annotations.ReadinessActive
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: podview.ContainerName, Started: new(true)}}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	for name, c := range map[string]struct {
		status corev1.ContainerStatus
		want   bool
	}{
		"the app runs":                     {corev1.ContainerStatus{State: running, Started: new(true)}, true},
		"its startup probe has not passed": {corev1.ContainerStatus{State: running, Started: new(false)}, false},
		"the app has crashed":              {corev1.ContainerStatus{}, false},
	} {
		c.status.Name = "app"
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{c.status}
		obstacle, unready := podview.Obstacle(pod), podview.Unready(pod)
		if (obstacle == "") != c.want || (unready == "") != c.want {
			t.Errorf("%s: obstacle %q, unready %q", name, obstacle, unready)
		}
	}
}
