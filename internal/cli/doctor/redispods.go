package doctor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/nodelist"
	"github.com/podlease/podlease/internal/pod/placement"
	"github.com/podlease/podlease/internal/pod/podview"
)

const (
	// connectionsOfSidecar is how many connections a sidecar keeps to each Redis node.
	connectionsOfSidecar = 2
	// nearlyFullPercent is also the threshold of the alert PodleaseRedisNearlyFull.
	nearlyFullPercent = 80
)

// placement checks that each Redis Pod of the chart runs, on a machine of its own.
func (e *examination) placement(context.Context) (success string, err error) {
	var placed []placement.Pod
	for _, p := range e.components {
		r, isRedis := placement.RedisPod(p.Namespace, p.Name, p.Spec.NodeName, p.Labels)
		switch {
		case !isRedis:
		case podview.Stranded(p): // it needs other advice than a Pod that a deletion can move
			s := placement.Stranded{Pod: r}
			e.report(redisPodStranded, diagnosis.Warning, s.Advice(), "%s", s.Found())
		case p.DeletionTimestamp != nil:
		case r.Node == "":
			e.reportIfUnscheduled(p)
		default:
			placed = append(placed, r)
			e.reportIfStopped(p)
		}
	}

	for _, s := range placement.Find(placed) {
		e.report(redisPodsShareNode, diagnosis.Warning, s.Advice(), "%s", s.Found())
	}

	if len(placed) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%d Redis Pods, each on a Kubernetes node of its own", len(placed)), nil
}

func (e *examination) reportIfUnscheduled(p *corev1.Pod) {
	if e.lasts(redisNodeDown, p.Name, !cluster.StartsOrEnds(p)) {
		e.report(redisNodeDown, diagnosis.Warning, "make room on a machine that accepts the Pod: it preempts no other Pod",
			"%s", cluster.Joined("Redis Pod "+p.Name+" is not scheduled", podview.Condition(p, corev1.PodScheduled).Message))
	}
}

// reportIfStopped reports a Redis Pod that has had time to start, and does not run. It ignores the
// condition Ready, which is false in each quarantine.
func (e *examination) reportIfStopped(p *corev1.Pod) {
	if why := cluster.StallOf(p).Text; why != "" && e.lasts(redisNodeDown, p.Name, !cluster.StartsOrEnds(p)) {
		e.report(redisNodeDown, diagnosis.Warning,
			fmt.Sprintf("read its log and its events: kubectl describe pod --namespace %s %s", p.Namespace, p.Name),
			"Redis Pod %s does not run: %s", p.Name, why)
	}
}

// zones notes each zone that a quorum cannot lose. That is no warning, because a cluster with two
// zones cannot avoid it.
func (e *examination) zones(ctx context.Context) (success string, err error) {
	var pods []placement.Pod
	for _, p := range e.components {
		if r, isRedis := placement.RedisPod(p.Namespace, p.Name, p.Spec.NodeName, p.Labels); isRedis {
			pods = append(pods, r)
		}
	}
	if len(pods) == 0 {
		return "", nil
	}

	inZones := metav1.ListOptions{LabelSelector: corev1.LabelTopologyZone}
	machines, err := e.ListMetadata(ctx, corev1.SchemeGroupVersion.WithResource("nodes"), "", inZones)
	if err != nil {
		return "", err
	}
	zoneOf := map[string]string{}
	for _, m := range machines {
		zoneOf[m.Name] = m.Labels[corev1.LabelTopologyZone]
	}

	for _, z := range placement.FindSharedZones(pods, zoneOf) {
		e.report(redisPodsShareZone, diagnosis.Fit, z.Advice(), "%s", z.Found())
	}
	return "", nil
}

// connections compares the sidecars that use the chart's Redis Pods with what these allow. It counts
// Pods, because doctor has no credentials for the nodes, and a full node would refuse it.
func (e *examination) connections(context.Context) (success string, err error) {
	reported := map[string]bool{}
	for _, p := range e.components {
		quorum, isRedis := placement.QuorumOf(p.Labels)
		most := maxClientsOf(p) / connectionsOfSidecar
		if !isRedis || most == 0 || reported[quorum] {
			continue
		}
		if sidecars := len(e.sidecarsOf(hostOf(p))); 100*sidecars >= nearlyFullPercent*most {
			reported[quorum] = true
			e.report(redisNearlyFull, diagnosis.Warning,
				fmt.Sprintf("raise quorums.%s.deploy.resources.limits.memory in the chart", quorum),
				"%d sidecars use the Redis Pods of quorum %s, which are full at %d, and then refuse new ones",
				sidecars, quorum, most)
		}
	}
	return "", nil
}

// maxClientsOf returns the limit in the arguments of a Redis Pod, or 0.
func maxClientsOf(redis *corev1.Pod) int {
	for _, c := range redis.Spec.Containers {
		if n := slices.Index(c.Args, "--maxclients"); n >= 0 && n+1 < len(c.Args) {
			most, _ := strconv.Atoi(c.Args[n+1])
			return most
		}
	}
	return 0
}

// sidecarsOf returns the unfinished Pods whose sidecars use a Redis Pod's address, given as host or
// as host:port.
func (e *examination) sidecarsOf(address string) []cluster.Member {
	return filter(e.members, func(m cluster.Member) bool {
		return strings.Contains(nodelist.Of(m.Pod).Nodes, address) && !podview.Finished(m.Pod)
	})
}

// hostOf returns the name by which sidecars reach a Redis Pod.
func hostOf(redis *corev1.Pod) string {
	return fmt.Sprintf("%s.%s.%s.svc", redis.Name, redis.Spec.Subdomain, redis.Namespace)
}
