package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// apiServer answers without a network, and counts the requests.
type apiServer struct {
	serve http.HandlerFunc

	mu         sync.Mutex
	paths      []string
	open, most int
}

func (s *apiServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	s.paths = append(s.paths, r.URL.Path)
	s.open++
	s.most = max(s.most, s.open)
	s.mu.Unlock()
	reply := httptest.NewRecorder()
	reply.Header().Set("Content-Type", runtime.ContentTypeJSON)
	s.serve(reply, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return reply.Result(), nil
}

func (s *apiServer) connect(t *testing.T) *Cluster {
	c := &Cluster{}
	if err := c.Use(&rest.Config{Host: "http://127.0.0.1:1", Transport: s}); err != nil {
		t.Fatal(err)
	}
	return c
}

// running returns Pods with the names 0, 1 and so on. Each has its own namespace.
func running(count int, keys map[string]string) (candidates []Candidate) {
	for n := range count {
		candidates = append(candidates, NewCandidate(&corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: fmt.Sprint("team-", n), Name: fmt.Sprint(n), Annotations: keys,
				Labels: map[string]string{annotations.Injected: annotations.True},
			},
			Spec:   corev1.PodSpec{InitContainers: []corev1.Container{{Name: podview.ContainerName}}},
			Status: corev1.PodStatus{PodIP: "10.0.0.1"},
		}))
	}
	return candidates
}

const sidecarsReply = `{"role":"standby"}`

func TestSilentSidecarsCostOneTimeLimitInAll(t *testing.T) {
	for name, c := range map[string]struct {
		pods   int
		silent func(pod int) bool
		limits time.Duration
	}{
		"ten":                     {2000, func(pod int) bool { return pod%200 == 0 }, 1},
		"those of a dead machine": {2000, func(pod int) bool { return pod%18 == 0 }, 1},
		"a namespace":             {2000, func(pod int) bool { return pod < 500 }, 1},
		"more than may wait":      {2000, func(int) bool { return true }, 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &apiServer{serve: func(w http.ResponseWriter, r *http.Request) {
					var pod int
					if _, _ = fmt.Sscanf(r.URL.Path, "/api/v1/namespaces/team-%d/", &pod); c.silent(pod) {
						<-r.Context().Done()
					}
					fmt.Fprint(w, sidecarsReply)
				}}
				began := time.Now()
				for pod, m := range s.connect(t).Ask(t.Context(), running(c.pods, nil)) {
					if errors.Is(m.Answer.Err, errNoReply) != c.silent(pod) {
						t.Fatalf("Pod %d has the error %v", pod, m.Answer.Err)
					}
				}
				if limits := time.Since(began) / askTimeout; limits > c.limits {
					t.Errorf("Ask has waited for %d time limits, want %d", limits, c.limits)
				}
				if s.most > mostOpen {
					t.Errorf("%d requests were open at once, want at most %d", s.most, mostOpen)
				}
			})
		})
	}
}

func TestASlowAPIServerGetsNoMoreRequestsThanItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := time.Tick(25 * time.Millisecond)
		s := &apiServer{serve: func(w http.ResponseWriter, _ *http.Request) {
			<-turns
			fmt.Fprint(w, sidecarsReply)
		}}
		members := s.connect(t).Ask(t.Context(), running(500, nil))
		if n := slices.IndexFunc(members, func(m Member) bool { return m.Answer.Err != nil }); n >= 0 {
			t.Errorf("Pod %d has the error %v", n, members[n].Answer.Err)
		}
		if s.most > parallel {
			t.Errorf("%d requests were open at once, want at most %d", s.most, parallel)
		}
	})
}

func TestUnobeyedSendsNoRequestForEachNamespace(t *testing.T) {
	for name, c := range map[string]struct {
		pods               int
		keys               map[string]string
		forbidden          string // a path
		requests, findings int
	}{
		"a wrapper follows the role": {pods: 20, keys: map[string]string{annotations.OnLoss: "exec"}},
		"many namespaces":            {pods: 20, requests: 2, findings: 20},
		"rights in one namespace":    {pods: 1, forbidden: "/api/v1/services", requests: 1, findings: 1},
		"rights in each namespace":   {pods: 20, forbidden: "/api/v1/services", requests: 21, findings: 20},
		"no rights":                  {pods: 1, forbidden: "/services", requests: 1},
	} {
		s := &apiServer{serve: func(w http.ResponseWriter, r *http.Request) {
			if c.forbidden != "" && strings.HasSuffix(r.URL.Path, c.forbidden) {
				w.WriteHeader(http.StatusForbidden)
			}
			fmt.Fprint(w, `{"apiVersion":"v1","kind":"ServiceList"}`)
		}}
		var members []Member
		for _, candidate := range running(c.pods, c.keys) {
			members = append(members, Member{candidate, Answer{Asked: new(false)}})
		}
		if found := s.connect(t).Unobeyed(t.Context(), members); len(s.paths) != c.requests || len(found) != c.findings {
			t.Errorf("%s: %d requests and %d findings, want %d and %d", name, len(s.paths), len(found), c.requests, c.findings)
		}
	}
}

func TestListsPreferProtobuf(t *testing.T) {
	s := &apiServer{serve: func(w http.ResponseWriter, r *http.Request) {
		if accepted := r.Header.Get("Accept"); !strings.HasPrefix(accepted, runtime.ContentTypeProtobuf) {
			t.Errorf("the request accepts %q", accepted)
		}
		fmt.Fprint(w, `{"apiVersion":"v1","kind":"PodList","items":[{}]}`) // as from a proxy that knows only JSON
	}}
	if pods, err := s.connect(t).Pods(t.Context(), "", ""); err != nil || len(pods) != 1 {
		t.Errorf("got %d Pods and the error %v, want one Pod", len(pods), err)
	}
}
