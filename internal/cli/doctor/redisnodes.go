package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// redisNodes checks the Redis nodes as the sidecars see them.
func (e *examination) redisNodes(ctx context.Context) (success string, err error) {
	closed := e.reportClosedPorts()

	nodes := cluster.NodesOf(e.members)
	for _, n := range nodes {
		if n.Reached == n.Asked || closed.Has(n.Node) { // a start of the server would not open the port
			continue
		}
		if !e.lasts(redisNodeDown, n.Node, e.isOverdue(n.Node)) {
			continue
		}
		problem := n.Problem
		advice := "start that Redis server or its machine, or fix what the message says"
		if pod := e.missingPod(ctx, n.Node); pod != nil {
			problem = "its Pod does not exist"
			advice = fmt.Sprintf("if somebody has scaled the StatefulSet down, run kubectl scale statefulset "+
				"--namespace %s %s --replicas %d", pod.namespace, pod.statefulSet, pod.siblings(nodes))
		}
		e.report(redisNodeDown, diagnosis.Warning, advice, "the Redis node %s does not answer %d of %d sidecars: %s",
			n.Node, n.Asked-n.Reached, n.Asked, problem)
	}

	var lost []string
	for _, m := range e.members {
		if m.Answer.LacksQuorum() && e.lasts(redisQuorumLost, m.ID(), m.HasSettled()) {
			lost = append(lost, m.ID())
		}
	}
	if len(lost) > 0 {
		e.report(redisQuorumLost, diagnosis.Unfit, "repair enough of the Redis nodes above",
			"too few Redis nodes answer %s, so none of these Pods can be active", some(lost))
	}

	if len(nodes) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%d Redis nodes answer all sidecars", len(nodes)), nil
}

// isOverdue reports whether a healthy Redis node would answer all sidecars by now. They need some time
// to find a Pod that has replaced another, but no healthy replacement costs them their quorum.
func (e *examination) isOverdue(node string) bool {
	replaced := slices.ContainsFunc(e.components, func(p *corev1.Pod) bool {
		return strings.HasPrefix(node, hostOf(p)) && (cluster.IsNew(p) || cluster.StartsOrEnds(p))
	})
	fails := func(c sidecarclient.Check) bool { return c.Name == node && !c.OK }
	return slices.ContainsFunc(e.members, func(m cluster.Member) bool {
		return m.HasSettled() && slices.ContainsFunc(m.Answer.Nodes, fails) && (!replaced || m.Answer.LacksQuorum())
	})
}

// redisPod is a Pod of a StatefulSet, according to the address of a Redis node.
type redisPod struct{ namespace, service, statefulSet string }

// missingPod returns the Pod to which an address such as NAME-0.SERVICE.NAMESPACE.svc:6379 belongs,
// if that Pod does not exist.
func (e *examination) missingPod(ctx context.Context, address string) *redisPod {
	host, _, _ := strings.Cut(address, ":")
	parts := strings.Split(host, ".")
	if len(parts) < 4 || parts[3] != "svc" {
		return nil
	}
	_, err := e.Metadata.Resource(cluster.Pods).Namespace(parts[2]).Get(ctx, parts[0], metav1.GetOptions{})
	ordinal := strings.LastIndex(parts[0], "-")
	if !apierrors.IsNotFound(err) || ordinal < 0 {
		return nil
	}
	return &redisPod{namespace: parts[2], service: parts[1], statefulSet: parts[0][:ordinal]}
}

// siblings counts the nodes that are Pods of the same StatefulSet.
func (p *redisPod) siblings(nodes []cluster.NodeView) (n int) {
	for _, node := range nodes {
		if strings.Contains(node.Node, "."+p.service+"."+p.namespace+".svc") {
			n++
		}
	}
	return n
}
