package kernel_test

import (
	"flag"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/testkit/forwardtest"
)

// newProbedPod returns a worker with a liveness probe. The test accepts its connections.
func newProbedPod(t *testing.T, command []string) *pod {
	t.Helper()
	p := newPodWith(t, map[string]string{annotations.Mode: "worker"}, corev1.Container{
		Command: command,
		LivenessProbe: &corev1.Probe{
			ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(appPort)}},
		},
	})
	p.inside(func() { forwardtest.Serve(t, p.address(appPort), func(c *net.TCPConn) { _ = c.Close() }) })
	return p
}

// kubelet runs the app's liveness probe every second.
type kubelet struct {
	*pod
	address        string
	passed, failed atomic.Int32
}

func (p *pod) startKubelet() *kubelet {
	probe := p.manifest.Spec.Containers[0].LivenessProbe
	k := &kubelet{pod: p, address: p.address(probe.HTTPGet.Port.IntVal)}
	request := must(http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+k.address+probe.HTTPGet.Path, nil))
	for _, h := range probe.HTTPGet.HTTPHeaders {
		request.Header.Set(h.Name, h.Value)
	}
	client := http.Client{
		Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true},
	}
	go func() {
		for ; request.Context().Err() == nil; time.Sleep(time.Second) {
			if reply, err := client.Do(request); err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK {
				k.passed.Add(1)
			} else {
				k.failed.Add(1)
			}
		}
	}()
	return k
}

var floodRates = flag.String("flood", "500", "the requests a second of each flood of the probes' port, with commas")

func TestAFloodOfTheProbesPortCostsNoProbeAndNoTerm(t *testing.T) {
	for rate := range strings.SplitSeq(*floodRates, ",") {
		t.Run(rate, func(t *testing.T) {
			w := startWorker(t, 0)
			k := w.kubelet
			eventually(t, "the Pod works, and passes a probe", func() bool { return w.HasWorked() && k.passed.Load() > 0 })
			w.limit(100)
			defer w.limit(1000) // or the end takes long
			term, failed := k.leadership().Term, k.failed.Load()

			reached := k.flood(must(strconv.Atoi(rate)))
			t.Logf("%d requests a second have reached the port", reached)
			if reached == 0 {
				t.Error("the flood has not reached the guard")
			}
			if n := k.failed.Load() - failed; n > 0 {
				t.Errorf("%d probes have failed", n)
			}
			if now := k.leadership(); now.Term != term {
				t.Errorf("the term %s is now %+v", term, now)
			}
		})
	}
}

// flood sends requests to the probes' port for more than a TTL. It returns the rate that the kernel has
// accepted.
func (k *kubelet) flood(perSecond int) (reached int) {
	const seconds = 12
	accepted := 0
	k.inside(func() { // there, the source is not the kubelet's address
		start := time.Now()
		for n := 0; time.Since(start) < seconds*time.Second; n++ {
			time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(perSecond))))
			if conn, err := net.DialTimeout("tcp", k.address, 20*time.Millisecond); err == nil {
				accepted++
				_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
				_ = conn.Close()
			}
		}
	})
	return accepted / seconds
}
