package sidebyside_test

import (
	"context"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// In these rows, a process of the app has another user than podlease exec, which lacks the capability KILL.
var _ = add(
	row{
		name: "user-worker", event: "deletion, rollout and lost lease of a worker that gives up root, without `KILL`",
		manifest: "hardened-worker.yaml", controlPatches: []string{"replicas: 1"},
		do: func(s *side) {
			deleteHolder(s)
			s.Expect(journal.Count(s.notes(), journal.Ended)).To(Equal(1), "the deleted app has got no SIGTERM")
			restart(s)
			loseLease(s)
		},
		jobs: 2, outcome: restarts, want: noRestart, bound: bound{idle: 5 * time.Second, why: "the lease must expire"},
	},
	row{
		name: "user-nginx", event: "deletion, rollout and lost lease of nginx, without `KILL`",
		manifest: "hardened-nginx.yaml", controlPatches: []string{"replicas: 1"}, client: get("/"),
		do: func(s *side) {
			deleteHolder(s)
			restart(s)
			ctx, cancel := context.WithTimeout(s.ctx, time.Second)
			defer cancel()
			s.Expect(s.send(ctx, http.MethodGet, "/long", "")).To(MatchError(context.DeadlineExceeded))
			loseLease(s)
		},
		outcome: restarts, want: noRestart, bound: bound{idle: 5 * time.Second, why: "the lease must expire"},
	},
)

// loseLease freezes the holder's sidecar until another app has worked for a while. The control has no lease.
func loseLease(s *side) {
	if !s.withPodlease {
		return
	}
	pod := s.holder()
	node := s.kubectl("get", "pod", pod, "--output=jsonpath={.spec.nodeName}")
	sidecar, err := strconv.Atoi(s.run(clusterScript, "pid", node, pod, "podlease"))
	s.Expect(err).NotTo(HaveOccurred())
	writers := func() int { return len(journal.Terms(s.notes())) }
	before := writers()

	s.Expect(syscall.Kill(sidecar, syscall.SIGSTOP)).To(Succeed())
	defer func() { _ = syscall.Kill(sidecar, syscall.SIGCONT) }()
	s.Eventually(writers).WithTimeout(timeout).WithPolling(poll).Should(BeNumerically(">", before))
	s.wait(steady)
}
