package chart_test

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/gomega"
)

// redisCounted is how many seconds the sidecars need until they count a new Redis Pod: 30 for a DNS
// cache, 9 for the Pod's address and the connection, and 31 for the quarantine.
const redisCounted = 70

func (i installation) redisSet() *appsv1.StatefulSet {
	i.t.Helper()
	set, err := i.admin.AppsV1().StatefulSets(namespace).Get(i.t.Context(), "podlease-redis-default", metav1.GetOptions{})
	i.Expect(err).NotTo(HaveOccurred())
	return set
}

// overlapOf returns for how many seconds a new Redis Pod runs before the next old one stops.
func overlapOf(old, next corev1.PodSpec) int64 {
	seconds := int64(next.Containers[0].ReadinessProbe.InitialDelaySeconds)
	if l := old.Containers[0].Lifecycle; l != nil {
		seconds += min(l.PreStop.Sleep.Seconds, *old.TerminationGracePeriodSeconds)
	}
	return seconds
}

func outlastsDNSCache(i installation) {
	i.install(chart)
	first := i.redisSet()
	pod := first.Spec.Template.Spec
	i.Expect(pod.Containers[0].ReadinessProbe.InitialDelaySeconds).To(BeEquivalentTo(45), "a first installation")
	i.Expect(overlapOf(pod, pod)).To(BeNumerically(">=", redisCounted), "a drain")
	i.install(chart)
	i.Expect(i.redisSet().Spec.Template).To(Equal(first.Spec.Template), "an upgrade without a change")

	i.removeAll()
	i.install(chart, "--set=quorumDefaults.deploy.minReadySeconds=70") // these Pods stop at once
	stopping := i.redisSet().Spec.Template
	i.install(chart, "--reset-values")
	upgraded := i.redisSet().Spec.Template
	i.Expect(overlapOf(stopping.Spec, upgraded.Spec)).To(BeNumerically(">=", redisCounted), "an upgrade")
	i.Expect(overlapOf(upgraded.Spec, stopping.Spec)).To(BeNumerically(">=", redisCounted), "a rollback")
	i.install(chart, "--reset-values")
	i.Expect(i.redisSet().Spec.Template).To(Equal(upgraded), "a second upgrade")

	// Both delays together would take three Pods beyond the five minutes for which Helm waits.
	readyAfterChange := func(note, currentRevision string) int32 {
		i.kubectl("patch", "statefulset/podlease-redis-default", "--subresource=status",
			`--patch={"status":{"updateRevision":"new","currentRevision":"`+currentRevision+`"}}`)
		i.install(chart, "--set=quorumDefaults.deploy.podAnnotations.note="+note)
		return i.redisSet().Spec.Template.Spec.Containers[0].ReadinessProbe.InitialDelaySeconds
	}
	i.Expect(readyAfterChange("a", "old")).To(BeEquivalentTo(redisCounted), "a change while the old Pods run")
	i.Expect(readyAfterChange("b", "new")).To(BeEquivalentTo(45), "a later change")
}
