package chart_test

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/controller/webhook/certificates"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"

	. "github.com/onsi/gomega"
)

// gapError is by how many seconds the dashboard may miss one gap: a scrape and a step of the query.
const gapError = 2

// The dashboard and the alerts must say what happened to real sidecars. The test has the truth from
// /leader, as an app does.
func TestDashboardAndAlertsOnRealMetrics(t *testing.T) {
	t.Parallel()
	const lock = "shop/orders"
	nodes := redistest.Cluster(t, 3)
	program := sidecartest.Build(t)
	noSidecar := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(noSidecar.Close)
	targets := []target{
		controllerMetrics(t),
		{noSidecar.Listener.Addr().String(), "finished", "shop/report", "Job", corev1.PodSucceeded},
		{noSidecar.Listener.Addr().String(), "initializing", "shop/report", "Job", corev1.PodPending},
	}
	start := func(pod, lock string, args ...string) *sidecartest.Sidecar {
		sidecar := program.Start(t, sidecartest.Options{
			Name: pod, Lock: lock, Redis: redistest.URLs(nodes),
			Args: append(args, sidecartest.ProductTimes, "--node-timeout=1s"),
		})
		targets = append(targets, target{sidecar.Addr, pod, lock, "ReplicaSet", corev1.PodRunning})
		return sidecar
	}
	start("c", "shop/twice", "--key-prefix=one:") // the mistake: two keys for one lock
	start("d", "shop/twice", "--key-prefix=two:")
	a := start("a", lock)
	awaitLeader(t, a, true)
	b := start("b", lock)
	server := startPrometheus(t, targets)
	board := dashboard{t, server, dashboardQueries(t, ".*", lock)}
	const twoActive = "PodleaseTwoActive shop/twice"
	server.eventuallyFires(t, twoActive)
	board.shows("Which Pod was active A", numbers{lock + " a": 1}, 0)

	t.Log("a steps down")
	post(t, a, "/v1/step-down?for=1s")
	ended := awaitLeader(t, a, false)
	began := awaitLeader(t, b, true)
	gaps := began.Sub(ended) // a keeps the lease for its stop budget, so that its app can stop
	board.shows("Active Pods A", numbers{lock + " b": float64(began.UnixMilli())}, 1000*gapError)
	board.shows("Which Pod was active A", numbers{lock + " b": 1}, 0)
	ends := numbers{lock + " step-down": 1}
	board.shows("Ends of terms by cause A", ends, 0)
	board.shows("Fail-overs A", numbers{lock: 0}, 0)
	board.shows("Time without an active Pod A", numbers{lock: gaps.Seconds()}, gapError)

	t.Log("b is killed")
	b.Crash()
	ended = time.Now()
	gaps += awaitLeader(t, a, true).Sub(ended)
	board.shows("Which Pod was active A", numbers{lock + " a": 1}, 0)
	board.shows("Fail-overs A", numbers{lock: 1}, 0)
	board.shows("Ends of terms by cause A", ends, 0)
	board.shows("Time without an active Pod A", numbers{lock: gaps.Seconds()}, 2*gapError)
	server.eventuallyFires(t, twoActive)

	t.Log("a is paused")
	post(t, a, "/v1/pause")
	ended = awaitLeader(t, a, false)
	server.eventuallyFires(t, twoActive, "PodleaseNobodyActive "+lock)
	board.shows("Active Pods A", nil, 0)
	ends[lock+" pause"] = 1
	board.shows("Ends of terms by cause A", ends, 0)
	post(t, a, "/v1/resume")
	gaps += awaitLeader(t, a, true).Sub(ended)

	t.Log("two Redis nodes fail")
	nodes[0].Kill()
	nodes[1].Kill()
	ended = awaitLeader(t, a, false)
	outage := []string{
		"PodleaseNodeDown " + nodes[0].Addr(), "PodleaseNodeDown " + nodes[1].Addr(),
		"PodleaseNobodyActive shop/twice", "PodleaseQuorumLost c", "PodleaseQuorumLost d",
	}
	server.eventuallyFires(t, append(outage, "PodleaseNobodyActive "+lock, "PodleaseQuorumLost a")...)
	board.shows("Redis nodes A", numbers{nodes[0].Addr(): 0, nodes[1].Addr(): 0, nodes[2].Addr(): 1}, 0)
	ends[lock+" redis-quorum"] = 1
	board.shows("Ends of terms by cause A", ends, 0)

	t.Log("the lock's last sidecar is killed")
	a.Crash()
	gaps += time.Since(ended)
	ended = time.Now()
	server.eventuallyFires(t, append(outage, "PodleaseSidecarsSilent a", "PodleaseSidecarsSilent b")...)
	board.shows("Time without an active Pod B", numbers{lock: time.Since(ended).Seconds()}, 2*gapError)
	board.shows("Time without an active Pod A", numbers{lock: gaps.Seconds()}, 4*gapError)
	board.shows("Fail-overs A", numbers{lock: 1}, 0)
	board.shows("Ends of terms by cause A", ends, 0)

	for _, duration := range []string{"Renewals A", "Renewals B", "Admission A", "Admission B"} {
		board.shows(duration, numbers{"": 0}, 2.5) // the exact value depends on the machine
	}
	board.shows("Certificate of the webhooks A", numbers{"": certificates.DefaultLifetimes.Certificate.Seconds()}, 600)
}

// awaitLeader returns the time at which /leader first gives the wanted answer.
func awaitLeader(t *testing.T, sidecar *sidecartest.Sidecar, want bool) time.Time {
	t.Helper()
	NewWithT(t).Eventually(func() (bool, error) {
		response, err := sidecar.Get(t.Context(), "/leader")
		return response.Status == http.StatusOK, err
	}, answerTimeout, 50*time.Millisecond).Should(Equal(want), "whether %s is active", sidecar.Name)
	return time.Now()
}

func post(t *testing.T, sidecar *sidecartest.Sidecar, path string) {
	t.Helper()
	NewWithT(t).Expect(sidecar.Post(t.Context(), path)).To(HaveField("Status", http.StatusAccepted))
}

// numbers are the values in a panel, by their labels.
type numbers = map[string]float64

// dashboard runs the queries of the panels, as Grafana does.
type dashboard struct {
	*testing.T
	server  *promServer
	queries map[string]string
}

// eachSecond makes a query sample as often as this Prometheus scrapes.
var eachSecond = strings.NewReplacer("15 * ", "", ":15s]", ":1s]", "offset -1m", "offset -2s")

// shows waits until a query has these numbers, and no others.
func (d dashboard) shows(name string, want numbers, tolerance float64) {
	d.Helper()
	near := func(a, b float64) bool { return math.Abs(a-b) <= tolerance }
	d.server.eventually(d.T, func() error {
		if got := d.server.query(d.T, eachSecond.Replace(d.queries[name])); !maps.EqualFunc(got, want, near) {
			return fmt.Errorf("%s shows %v, want %v ± %v", name, got, want, tolerance)
		}
		return nil
	})
}
