package admission_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// See `make scale`.
var (
	scalePods      = flag.Int("scale.pods", 0, "measure the controller with this number of Pods")
	scaleInjected  = flag.Int("scale.injected", 0, "number of these Pods that have the sidecar")
	scaleAdmission = flag.Bool("scale.admission", false, "measure the creation of a Deployment's Pod")
)

const (
	podsOfWorkload  = 3
	podsOfNamespace = 1000
	writers         = 8 // the most Pods that are created at the same time

	// The last Pods with the sidecar are created as fast as kube-controller-manager does by default.
	measuredPods  = 300
	podsPerSecond = 20
)

// This spec only reports figures. It has no limits, because the figures depend on the machine.
var _ = Describe("The controller with many Pods", Serial, func() {
	It("is measured", func(ctx SpecContext) {
		if *scalePods == 0 {
			Skip("runs with make scale")
		}
		stopReplicas()
		c := newCrowd(ctx, 1+*scalePods/podsOfNamespace)
		c.copyPlain(ctx, *scalePods-*scaleInjected)
		startReplica(ctx, alone...)
		measured := min(measuredPods, *scaleInjected)
		c.inject(ctx, *scaleInjected-measured, time.Millisecond)

		stopReplicas() // the next one starts with all Pods, and counts from zero
		began := time.Now()
		r := startReplica(ctx, alone...)
		start := time.Since(began)
		creations := c.inject(ctx, measured, time.Second/podsPerSecond)
		AddReportEntry(fmt.Sprintf("%d Pods, %d of them with the sidecar, in %d namespaces\n%s", *scalePods,
			*scaleInjected, len(c.namespaces), table(ctx, r, start, creations)), ReportEntryVisibilityAlways)
	})
})

var _ = Describe("The admission of a Deployment's Pod", Serial, func() {
	It("is measured", func(ctx SpecContext) {
		if !*scaleAdmission {
			Skip("runs with -scale.admission")
		}
		for _, neighbours := range []int{0, 500} {
			c := newCrowd(ctx, 1)
			if neighbours > 0 {
				c.copyPlain(ctx, neighbours)
			}
			var set revisionSet
			for revision := range 11 { // as many as a Deployment keeps
				if revision > 0 {
					set.scaleDown(ctx)
				}
				set = newRevisionSet(ctx, c.namespaces[0], fmt.Sprint(revision+1), "mode", "worker")
			}
			set.newPod(ctx) // the namespace gets its Secret

			var took []time.Duration
			for range 100 {
				time.Sleep(time.Second/podsPerSecond + rand.N(100*time.Millisecond)) // the API server's cache has a tick
				began := time.Now()
				p := set.newPod(ctx)
				took = append(took, time.Since(began).Round(100*time.Microsecond))
				Expect(p.Annotations).To(contend())
				Expect(objects.Delete(ctx, p)).To(Succeed())
			}
			slices.Sort(took)
			AddReportEntry(fmt.Sprintf("beside %d Pods: p50 %v, p90 %v", neighbours, took[50], took[90]),
				ReportEntryVisibilityAlways)
		}
	})
})

// alone are the flags of a replica that does all the work itself. It does not end if a busy API
// server keeps it from renewing its Lease, which would be 30 more requests per minute.
var alone = []string{"--leader-election=false", "--certificate-interval=10s"}

// crowd is a set of running Pods without kubelets.
type crowd struct {
	namespaces []string
	pods       atomic.Int64
}

func newCrowd(ctx context.Context, namespaces int) *crowd {
	GinkgoHelper()
	c := &crowd{}
	for range namespaces {
		c.namespaces = append(c.namespaces, namespace(ctx))
	}
	return c
}

// copyPlain stores Pods without the sidecar.
func (c *crowd) copyPlain(ctx context.Context, count int) {
	GinkgoHelper()
	p := c.create(ctx, plainPod())
	reportRunning(ctx, p)
	template, err := admin.CoreV1().Pods(p.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
	Expect(err).NotTo(HaveOccurred())
	var copies []*corev1.Pod
	for n := range count - 1 {
		p := template.DeepCopy()
		p.Namespace = c.namespaces[n%len(c.namespaces)]
		p.Name = fmt.Sprintf("%s-%d", template.Name, n)
		p.UID = uuid.NewUUID()
		copies = append(copies, p)
	}
	Expect(server.StorePods(ctx, copies)).To(Succeed())
}

// inject creates Pods with the sidecar, one in each interval. It returns how long the creations
// took, in order.
func (c *crowd) inject(ctx context.Context, count int, interval time.Duration) []time.Duration {
	GinkgoHelper()
	took := make([]time.Duration, count)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var begun atomic.Int64
	var running sync.WaitGroup
	for range writers { // a busy machine lowers the rate, instead of having ever more Pods to create
		running.Go(func() {
			defer GinkgoRecover()
			for n := begun.Add(1); n <= int64(count); n = begun.Add(1) {
				<-tick.C
				began := time.Now()
				p := c.create(ctx, pod())
				took[n-1] = time.Since(began)
				reportRunning(ctx, p)
			}
		})
	}
	running.Wait()
	slices.Sort(took)
	return took
}

// create creates a Pod of a Deployment with three Pods. It tries again after an error, as a
// ReplicaSet does.
func (c *crowd) create(ctx context.Context, p *corev1.Pod) (stored *corev1.Pod) {
	GinkgoHelper()
	n := int(c.pods.Add(1)) / podsOfWorkload
	const hash = "5d8f6c7b9d"
	workload := fmt.Sprintf("orders-%d", n)
	set := workload + "-" + hash
	p.GenerateName = set + "-"
	p.Labels = map[string]string{"app": workload, "pod-template-hash": hash}
	p.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: "apps/v1", Kind: "ReplicaSet", Name: set, UID: types.UID(set), Controller: new(true),
	}}
	Eventually(func() (err error) {
		stored, err = create(ctx, c.namespaces[n%len(c.namespaces)], p)
		return err
	}).WithContext(ctx).Should(Succeed())
	return stored
}

// table waits for a minute in which no Pod changes, and returns what the replica needed.
func table(ctx context.Context, r *replica, start time.Duration, creations []time.Duration) string {
	GinkgoHelper()
	before := parsedMetrics(ctx, r)
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute): // every periodic task of the controller runs at least once
	}
	after := parsedMetrics(ctx, r)
	growth := func(name string) float64 { return after.sum(name) - before.sum(name) }
	quantiles := "none"
	if last := len(creations) - 1; last >= 0 {
		quantiles = fmt.Sprintf("%v, %v", creations[last/2].Round(time.Millisecond),
			creations[last*99/100].Round(time.Millisecond))
	}
	const admission = "podlease_admission_duration_seconds"
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range [][2]any{
		{"time to start", start.Round(10 * time.Millisecond)},
		{"resident memory, peak", residentKiB(r.process.PID())},
		{"resident memory, steady", fmt.Sprintf("%.0f kB", after.sum("process_resident_memory_bytes")/1024)},
		{"heap, steady", fmt.Sprintf("%.0f kB", after.sum("go_memstats_heap_alloc_bytes")/1024)},
		{"CPU per minute, steady", fmt.Sprintf("%.2f s", growth("process_cpu_seconds_total"))},
		{fmt.Sprintf("requests to the API server for the start and %d new Pods", len(creations)),
			before.sum("rest_client_requests_total")},
		{"requests to the API server per minute, steady", growth("rest_client_requests_total")},
		{"admission by the controller, p50 and p99 at most", fmt.Sprintf("%v, %v", after.quantile(admission, .5),
			after.quantile(admission, .99))},
		{"creation of a Pod with the sidecar, p50 and p99", quantiles},
	} {
		fmt.Fprintf(w, "%v\t%v\n", row[0], row[1])
	}
	Expect(w.Flush()).To(Succeed())
	return text.String()
}

// metrics are those of one replica, by name.
type metrics map[string]*dto.MetricFamily

func parsedMetrics(ctx context.Context, r *replica) metrics {
	GinkgoHelper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	m, err := parser.TextToMetricFamilies(strings.NewReader(r.readMetrics(ctx)))
	Expect(err).NotTo(HaveOccurred())
	return m
}

// sum adds up a metric over all labels.
func (m metrics) sum(name string) (sum float64) {
	for _, one := range m[name].GetMetric() {
		sum += one.GetCounter().GetValue() + one.GetGauge().GetValue()
	}
	return sum
}

// quantile returns the upper bound of the histogram's bucket that contains the quantile q.
func (m metrics) quantile(name string, q float64) time.Duration {
	GinkgoHelper()
	Expect(m[name].GetMetric()).To(HaveLen(1))
	h := m[name].GetMetric()[0].GetHistogram()
	for _, b := range h.GetBucket() {
		if float64(b.GetCumulativeCount()) >= q*float64(h.GetSampleCount()) && !math.IsInf(b.GetUpperBound(), 1) {
			return time.Duration(b.GetUpperBound() * float64(time.Second))
		}
	}
	return math.MaxInt64
}

// residentKiB returns the peak of a process's resident memory.
func residentKiB(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(raw)) {
		if v, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}
