package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/placement"
	"github.com/podlease/podlease/internal/pod/redisports"
)

// reportClosedPorts reports the sidecars that use a port which their Redis Pods lack, and returns
// these addresses. The chart refuses such values, but it cannot check a rollback or a sync of Argo CD.
func (e *examination) reportClosedPorts() (addresses sets.Set[string]) {
	byQuorum := e.redisPodsByQuorum()
	addresses = sets.New[string]()
	for _, quorum := range slices.Sorted(maps.Keys(byQuorum)) {
		addresses.Insert(e.reportClosedPort(quorum, byQuorum[quorum], redisports.Plain, "without TLS")...)
		addresses.Insert(e.reportClosedPort(quorum, byQuorum[quorum], redisports.TLS, "with TLS")...)
	}
	return addresses
}

// reportClosedPort is reportClosedPorts for one port of one quorum.
func (e *examination) reportClosedPort(quorum string, pods []*corev1.Pod, port int32, how string) (addresses []string) {
	var lacking []string
	cutOff := sets.New[string]()
	for _, p := range pods {
		if redisports.Declares(&p.Spec, port) {
			continue
		}
		address := addressOf(p, port)
		users := e.sidecarsOf(address)
		if len(users) > 0 {
			addresses = append(addresses, address)
			lacking = append(lacking, p.Name)
		}
		for _, c := range users {
			cutOff.Insert(c.ID())
		}
	}

	if len(lacking) > 0 {
		advice := fmt.Sprintf("open both ports: upgrade podlease's installed chart with --reuse-values "+
			"--set quorums.%s.deploy.tls.enabled=true,quorums.%[1]s.deploy.tls.only=false", quorum)
		e.report(redisPortClosed, diagnosis.Warning, advice,
			"the sidecars of %s use port %d (%s), which these Redis Pods lack: %s",
			some(sets.List(cutOff)), port, how, strings.Join(lacking, ", "))
	}
	return addresses
}

// plainPorts notes the workloads that would stop if a quorum with both ports closed the plain one. It
// names them all, because the user must restart each.
func (e *examination) plainPorts(context.Context) (success string, err error) {
	byQuorum := e.redisPodsByQuorum()
	for _, quorum := range slices.Sorted(maps.Keys(byQuorum)) {
		if workloads := e.workloadsWithoutTLS(byQuorum[quorum]); len(workloads) > 0 {
			e.add(diagnosis.Check{
				Name: "redis-plain-port", Verdict: diagnosis.Fit, Docs: redisPortClosed.docs(),
				Found: fmt.Sprintf("these workloads still use port %d (without TLS) of quorum %s: %s",
					redisports.Plain, quorum, strings.Join(workloads, ", ")),
				Advice: "they send their passwords in clear text: when all Redis Pods have the TLS port and deferTLS is off, " +
					"restart these workloads with kubectl rollout restart, and let Jobs end, before you set tls.only",
			})
		}
	}
	return "", nil
}

// workloadsWithoutTLS returns the workloads that use the plain port of a Redis Pod with both ports.
func (e *examination) workloadsWithoutTLS(redis []*corev1.Pod) []string {
	workloads := sets.New[string]()
	for _, p := range redis {
		if !redisports.Declares(&p.Spec, redisports.Plain) || !redisports.Declares(&p.Spec, redisports.TLS) {
			continue
		}
		for _, c := range e.sidecarsOf(addressOf(p, redisports.Plain)) {
			workloads.Insert(c.Workload)
		}
	}
	return sets.List(workloads)
}

func (e *examination) redisPodsByQuorum() map[string][]*corev1.Pod {
	byQuorum := map[string][]*corev1.Pod{}
	for _, p := range e.components {
		if quorum, isRedis := placement.QuorumOf(p.Labels); isRedis {
			byQuorum[quorum] = append(byQuorum[quorum], p)
		}
	}
	return byQuorum
}

func addressOf(redis *corev1.Pod, port int32) string {
	return fmt.Sprintf("%s:%d", hostOf(redis), port)
}
