package operations_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/testkit/journal"
	"github.com/podlease/podlease/internal/testkit/testcluster"

	. "github.com/onsi/gomega"
)

// steady is how long all workloads must work without a failure to count as recovered.
const steady = 8 * time.Second

// run is some workloads in a namespace of their own, with their clients.
type run struct {
	*cluster
	Gomega
	t         *testing.T
	namespace string
	workloads []workload
	addresses map[string]string // of their Services
	seen      *seen
	view      atomic.Pointer[view]

	mu     sync.Mutex
	broken map[string]fault
	diary  []string // the operations so far
	causes possibleCauses
}

// start deploys the workloads, and returns when they work. At the end of the test, it judges what was seen.
func (c *cluster) start(t *testing.T, workloads ...workload) *run {
	r := &run{cluster: c, Gomega: NewWithT(t), t: t, workloads: workloads, broken: map[string]fault{},
		namespace: fmt.Sprint("operations-", time.Now().Unix())}
	r.view.Store(&view{})
	r.seen, r.addresses = newSeen(), map[string]string{}
	for _, w := range workloads {
		r.seen.journals[w.Name] = journal.New(t, "/usr/local/bin/sh")
	}
	// An earlier run leaves its Pods, for a look after a failure.
	r.must("", "kubectl", "delete", "namespaces", "--selector=operations")
	r.must("{apiVersion: v1, kind: Namespace, metadata: {labels: {operations: run}, name: "+r.namespace+"}}",
		"kubectl", "apply", "--filename=-")
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	var watchers sync.WaitGroup
	t.Cleanup(func() {
		stop()
		watchers.Wait()
		if !t.Failed() {
			r.judge()
		}
		if t.Failed() {
			r.printEvidence()
		}
	})
	for _, w := range workloads {
		manifest, err := w.manifest(r.namespace, r.seen.journals[w.Name].Dir)
		r.Expect(err).NotTo(HaveOccurred())
		r.must(manifest, r.kubectl("apply", "--filename=-")...)
		if w.Selector != "" {
			service, err := c.api.CoreV1().Services(r.namespace).Get(ctx, w.Name, metav1.GetOptions{})
			r.Expect(err).NotTo(HaveOccurred())
			address := service.Spec.ClusterIP + ":80"
			r.addresses[w.Name] = address
			watchers.Go(func() { r.call(ctx, w, address, usualRate) })
		}
		if address := r.addresses[w.Name]; w.Stream {
			watchers.Go(func() {
				if keepStreamOpen(ctx, address) == 0 {
					t.Errorf("the stream of %s was never open", w.Name)
				}
			})
		}
	}
	watchers.Go(func() {
		for sleep(ctx, time.Second) {
			v := r.look(ctx, *r.view.Load())
			r.view.Store(&v)
			r.seen.add(v.allows(r.namespace, r.unpaused()), v.completeJobs())
		}
	})
	r.spreadRedis()
	r.recover()
	return r
}

// spreadRedis does by hand what an old release needs after an earlier test.
func (r *run) spreadRedis() {
	r.Eventually(func() bool { return r.view.Load().current }).WithTimeout(patience).Should(BeTrue())
	on := map[string]bool{}
	for _, pod := range r.view.Load().redis() {
		if on[pod.Spec.NodeName] {
			r.must("", "kubectl", "delete", "--namespace", system, "pod/"+pod.Name)
		}
		on[pod.Spec.NodeName] = true
	}
}

// usualRate is how many requests each Service gets in a second.
const usualRate = 2

// call sends so many requests a second, in turn from each machine that is connected.
func (r *run) call(ctx context.Context, w workload, address string, rate int) {
	var open sync.WaitGroup
	defer open.Wait()
	for i := 0; sleep(ctx, time.Second/time.Duration(rate)); i++ {
		broken := r.faults()
		if up := slices.DeleteFunc(slices.Clone(machines), func(m string) bool { return broken[m].cutsOff() }); len(up) > 0 {
			open.Go(func() { r.seen.request(context.WithoutCancel(ctx), w, up[i%len(up)], address) })
		}
	}
}

func (r *run) faults() map[string]fault {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.broken)
}

// recover waits until everything works again without a person, and returns how long that took.
func (r *run) recover() time.Duration {
	r.t.Helper()
	began := boottime.Now()
	sleep(r.t.Context(), steady)
	r.Eventually(r.unrecovered).WithTimeout(recovers).WithPolling(time.Second).Should(BeEmpty())
	return (boottime.Now() - began).Round(time.Second)
}

func (r *run) unrecovered() string {
	if why := r.view.Load().unrecovered(); why != "" {
		return why
	}
	for _, w := range r.workloads {
		if why := r.disturbed(w); why != "" {
			return why
		}
	}
	return ""
}

// disturbed says what has recently been wrong with a workload's work or with its requests.
func (r *run) disturbed(w workload) string {
	now := boottime.Now()
	recently := span{now - steady, now}
	if !w.Cron && longestGap(r.seen.work(w), recently).length() > steady/2 {
		return w.Name + " does not work"
	}
	silence := longestGap(r.seen.answers(w), recently).length()
	if w.Selector != "" && (r.lastFailure(w) > recently.from || silence > steady/2) {
		return "requests to " + w.Name + " fail"
	}
	return ""
}

// lastFailure returns when the last request was sent that has failed.
func (r *run) lastFailure(w workload) time.Duration {
	return slices.Max(append(r.seen.failures(w), 0))
}

// writer returns the Pod that has made the workload's last note.
func (r *run) writer(w workload) (corev1.Pod, bool) {
	notes := r.seen.notesOf(w)
	for _, pod := range r.view.Load().named(r.namespace, w.Name) {
		if len(notes) > 0 && journal.Pod(notes[len(notes)-1].Writer) == pod.Name {
			return pod, true
		}
	}
	return corev1.Pod{}, false
}

func (r *run) kubectl(args ...string) []string {
	return append([]string{"kubectl", "--namespace", r.namespace}, args...)
}

// must repeats a command until it succeeds. Any goroutine may call it, also to end a fault after a failure.
func (r *run) must(stdin string, args ...string) {
	if err := insist(context.WithoutCancel(r.t.Context()), stdin, args...); err != nil {
		r.t.Error(err)
	}
}

// log notes the beginning or the end of an operation.
func (r *run) log(words ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.diary = append(r.diary, clock(boottime.Now())+" "+strings.Join(words, " "))
	r.t.Log(r.diary[len(r.diary)-1])
}

func (r *run) printEvidence() {
	r.t.Logf("the operations:\n%s", strings.Join(r.diary, "\n"))
	for _, w := range r.workloads {
		var text strings.Builder
		if w.singleton() {
			for _, t := range journal.Terms(r.seen.notesOf(w)) {
				fmt.Fprintf(&text, "%s works for %v\n", t.Writer, span{t.From, t.Until})
			}
		}
		r.t.Logf("the journal of %s:\n%s", w.Name, &text)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.t.Context()), patience)
	defer cancel()
	for _, args := range [][]string{
		{"kubectl", "get", "pods", "--all-namespaces", "--output=wide", "--label-columns=podlease.io/role"},
		r.kubectl("get", "events", "--sort-by=.metadata.creationTimestamp",
			"--field-selector=reason!=Pulled,reason!=Created,reason!=Started,reason!=Scheduled"),
	} {
		r.t.Log(testcluster.Run(ctx, "", args[0], args[1:]...))
	}
}
