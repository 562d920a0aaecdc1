package speed_test

import (
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/kubetest"
	"github.com/podlease/podlease/pkg/election"
)

// started is when all Pods and terms began.
var started = time.Now().Add(-3 * time.Hour)

// sidecars answers for all Pods. Those of the first workload follow their annotations at once.
type sidecars struct {
	first workload

	mu     sync.Mutex
	byIP   map[string]*corev1.Pod
	byLock map[string][]string // the addresses, in the order of the Pods' numbers
	silent []string            // names of Pods
}

func startSidecars(b *testing.B, c *cluster, pods []*corev1.Pod) *sidecars {
	s := &sidecars{first: c.workloads[0], byIP: map[string]*corev1.Pod{}, byLock: map[string][]string{}}
	for _, pod := range pods {
		lock := pod.Annotations[annotations.Lock]
		s.byIP[pod.Status.PodIP] = pod
		s.byLock[lock] = append(s.byLock[lock], pod.Status.PodIP)
	}
	_, stop := kubetest.WatchRoles(c.admin, s.first.namespace, "app="+s.first.name, func(pod *corev1.Pod, _ bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.byIP[pod.Status.PodIP] = pod
	})
	b.Cleanup(stop)

	listener, err := net.Listen("tcp", ":8484")
	must(b, err)
	server := &http.Server{Handler: s}
	go func() { _ = server.Serve(listener) }()
	b.Cleanup(func() { _ = server.Close() })
	return s
}

// silence lets the sidecars of these Pods accept requests, and never answer.
func (s *sidecars) silence(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent = names
}

func (s *sidecars) hasOrders() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.byLock[s.first.lock()], func(ip string) bool {
		return s.byIP[ip].Annotations[annotations.Paused]+s.byIP[ip].Annotations[annotations.StepDown] != ""
	})
}

func (s *sidecars) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d, answers := s.document(r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).IP.String())
	if !answers {
		<-r.Context().Done()
		return
	}
	var reply any
	switch r.URL.Path {
	case "/v1/leadership":
		reply = d
	case "/readyz":
		checks := sidecarclient.Checks{OK: true, Asked: new(true)}
		for _, name := range redisNodes {
			checks.Nodes = append(checks.Nodes, sidecarclient.Check{Name: name, OK: true, Detail: "answered 1s ago"})
		}
		reply = checks
	case "/v1/history":
		reply = sidecarclient.History{
			Identity: d.Identity, Since: d.Since, Terms: []sidecarclient.Term{{Holder: d.Holder, Start: d.Since}},
		}
	default:
		w.WriteHeader(http.StatusNotFound)
	}
	_ = json.NewEncoder(w).Encode(reply)
}

// document makes the first Pod of a lock active, and after its step-down the second one.
func (s *sidecars) document(ip string) (d sidecarclient.Document, answers bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pod := s.byIP[ip]
	lock := pod.Annotations[annotations.Lock]
	holder := s.byIP[s.byLock[lock][0]]
	if holder.Annotations[annotations.StepDown] != "" {
		holder = s.byIP[s.byLock[lock][1]]
	}
	d = sidecarclient.Document{
		Lock: lock, Identity: pod.Namespace + "/" + pod.Name, Holder: holder.Namespace + "/" + holder.Name,
		Role: annotations.RoleStandby, State: string(election.StateHeldByOther),
		Since: sidecarclient.Time{Time: started}, AsOf: sidecarclient.Time{Time: time.Now()},
		Quorum: sidecarclient.VoteCount{Size: 3, Needed: 2},
	}
	switch {
	case pod.Annotations[annotations.Paused] == annotations.True:
		d.State, d.Pause, d.Holder = string(election.StatePaused), sidecarclient.PauseConfirmed, ""
	case pod == holder:
		d.Role, d.State, d.Active, d.Term = annotations.RoleActive, string(election.StateActive), true, pod.Name
	default:
		d.Reason = "held by " + d.Holder
	}
	return d, !slices.Contains(s.silent, pod.Name)
}
