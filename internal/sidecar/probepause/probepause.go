// Package probepause finds a pause between the kubelet's probes, in which the sidecar can exit.
//
// The kubelet does not update its view of a Pod while it stops the Pod. So it probes a sidecar that
// has exited, until it has removed the Pod's network. In the Pod of a Job, it goes on until it next
// lists the containers, which it does once a second. Each such probe records the event Unhealthy.
package probepause

import (
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
)

const (
	// longEnough is a pause in which even a busy kubelet notices the exit.
	longEnough = 2 * time.Second
	// overdue is how late a probe may be. After that, the kubelet has probably stopped it.
	overdue = time.Second
	// longestWait covers the first probe of a Job's Pod, and the next pause.
	longestWait = 2 * probe.JobPeriod
	// pollInterval is how often Await looks at the time. It also gives a successor time to acquire
	// the lease before Await first asks for one.
	pollInterval = 50 * time.Millisecond
)

const livenessPath = "/livez"

// paths are the endpoints that the webhook's probes mark. The list bounds the memory of a Schedule.
var paths = []string{livenessPath, livenessPath + "?gate=true", "/readyz", "/readyz?" + probe.StartedQuery}

// recurring is a probe that has arrived at least once.
type recurring struct {
	next   time.Time
	period time.Duration
}

// Schedule knows when the kubelet's next probes are due. The zero value knows no probe.
type Schedule struct {
	mu     sync.Mutex
	probes map[string]recurring // by the request's URI
	// firstLiveness is the latest time for the first liveness probe, if the caller expects one.
	firstLiveness time.Time
}

// Observe notes each request to next that has the header [probe.PeriodHeader].
func (s *Schedule) Observe(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		arrived := time.Now()
		next.ServeHTTP(w, r)
		period, err := time.ParseDuration(r.Header.Get(probe.PeriodHeader))
		if err != nil || period < time.Second || period > time.Minute || !slices.Contains(paths, r.RequestURI) {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.probes == nil {
			s.probes = map[string]recurring{}
		}
		s.probes[r.RequestURI] = recurring{next: arrived.Add(period), period: period}
	})
}

// ExpectLiveness makes Await wait for the first liveness probe, but not beyond latest. Until that probe
// has arrived, it may be due at any time.
func (s *Schedule) ExpectLiveness(latest time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.firstLiveness = latest
}

// Await returns when a pause lies ahead, after limit, or as soon as mayWait returns false.
func (s *Schedule) Await(limit time.Duration, mayWait func() bool) {
	end := time.Now().Add(min(limit, longestWait))
	for time.Now().Before(end) && !s.pausesAt(time.Now()) {
		time.Sleep(pollInterval)
		if !mayWait() {
			return
		}
	}
}

// pausesAt reports whether the time until the next probe is long enough, or at least three quarters
// of the longest pause that the probes leave.
func (s *Schedule) pausesAt(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, seen := s.probes[livenessPath]; !seen && now.Before(s.firstLiveness) {
		return false
	}
	maps.DeleteFunc(s.probes, func(_ string, p recurring) bool { return now.Sub(p.next) > overdue })

	var due []time.Time
	for _, p := range s.probes {
		for at := p.next; at.Before(now.Add(longestWait + p.period)); at = at.Add(p.period) {
			due = append(due, at)
		}
	}
	if len(due) == 0 {
		return true
	}
	slices.SortFunc(due, time.Time.Compare)
	ahead := due[0].Sub(now)
	longest := ahead
	for i := 1; i < len(due) && due[i-1].Before(now.Add(longestWait)); i++ {
		longest = max(longest, due[i].Sub(due[i-1]))
	}
	return ahead >= min(longest*3/4, longEnough)
}
