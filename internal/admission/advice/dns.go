package advice

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/podview"
)

// unresolvedRedis finds a Pod that asks its machine's DNS for the chart's Redis Pods. Their names end in
// .svc, so only the cluster's DNS knows them. The trial Pod has the real names only in the webhook.
func (w Workload) unresolvedRedis(Cluster) []podplan.Finding {
	needsClusterDNS := strings.Contains(podview.Flag(w.trial.Pod, "redis"), ".svc:")
	if w.Template.Spec.DNSPolicy != corev1.DNSDefault || !needsClusterDNS {
		return nil
	}
	return found("set dnsPolicy: ClusterFirst",
		"with dnsPolicy: Default, the sidecar cannot resolve the names of the Redis Pods, so no Pod becomes active")
}
