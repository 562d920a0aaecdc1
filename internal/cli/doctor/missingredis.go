package doctor

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/cli/diagnosis"
)

// deployedNode finds the Pod, the StatefulSet and the namespace in the address of one of the chart's nodes.
var deployedNode = regexp.MustCompile(`([a-z0-9-]+)\.([a-z0-9-]+)\.([a-z0-9-]+)\.svc`)

// missingRedisPods checks that each node of a deployed quorum has a Pod. Where no sidecar runs, no other
// check would notice a missing one.
func (e *examination) missingRedisPods(context.Context) (success string, err error) {
	for _, name := range slices.Sorted(maps.Keys(e.installed.Quorums)) {
		if q := e.installed.Quorums[name]; q.ACLSecretName != "" {
			e.reportMissingPods(name, q.Nodes)
		}
	}
	return "", nil
}

func (e *examination) reportMissingPods(quorum string, nodes []string) {
	var missing []string
	var set, namespace string
	for _, node := range nodes {
		parts := deployedNode.FindStringSubmatch(node)
		if len(parts) > 0 && !slices.ContainsFunc(e.components, func(p *corev1.Pod) bool { return hostOf(p) == parts[0] }) {
			missing = append(missing, parts[1])
			set = parts[2]
			namespace = parts[3]
		}
	}
	if len(missing) == 0 || !e.lasts(redisNodeDown, some(missing), true) {
		return
	}
	e.report(redisNodeDown, diagnosis.Warning,
		fmt.Sprintf("run kubectl describe statefulset --namespace %s %s; if it is gone or scaled down, apply podlease's "+
			"installed chart again", namespace, set),
		"quorum %s lacks %d of its %d Redis Pods: %s", quorum, len(missing), len(nodes), some(missing))
}
