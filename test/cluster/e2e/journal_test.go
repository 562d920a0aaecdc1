package e2e_test

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// entry is a line that the sample app has printed while it counts.
type entry struct {
	at  time.Time
	pod string
	// stopped is true for the line after the last step.
	stopped bool
}

// logs has the entries of all Pods of an app, also of those that are gone. They stand in for a
// journal, because the manifests of the docs mount none.
type logs struct {
	*app
	mu      sync.Mutex
	entries []entry
}

// record follows the logs of the app's Pods until the story ends.
func (a *app) record() *logs {
	j := &logs{app: a}
	ctx, followed := a.ctx, map[string]bool{}
	a.clients.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			pods, err := client.CoreV1().Pods(a.namespace).List(ctx, metav1.ListOptions{})
			if err != nil {
				continue
			}
			for _, pod := range pods.Items {
				for _, c := range pod.Status.ContainerStatuses {
					if c.State.Running != nil && !followed[c.ContainerID] {
						followed[c.ContainerID] = j.follow(pod.Name, c.Name)
					}
				}
			}
		}
	})
	return j
}

// follow reports whether it has begun to read the log of a container.
func (j *logs) follow(pod, container string) bool {
	options := &corev1.PodLogOptions{Container: container, Follow: true, Timestamps: true}
	log, err := client.CoreV1().Pods(j.namespace).GetLogs(pod, options).Stream(j.ctx)
	if err != nil {
		return false
	}
	j.clients.Go(func() {
		defer func() { _ = log.Close() }()
		for lines := bufio.NewScanner(log); lines.Scan(); {
			stamp, text, _ := strings.Cut(lines.Text(), " ")
			at, err := time.Parse(time.RFC3339Nano, stamp)
			if err == nil && (text == "stopped" || strings.HasPrefix(text, "step ")) {
				j.mu.Lock()
				j.entries = append(j.entries, entry{at, pod, text == "stopped"})
				j.mu.Unlock()
			}
		}
	})
	return true
}

func (j *logs) sorted() []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.SortedFunc(slices.Values(j.entries), func(x, y entry) int { return x.at.Compare(y.at) })
}

// workers returns the Pods that have begun steps after a time, one after the other.
func (j *logs) workers(after time.Time) (pods []string) {
	for _, e := range j.sorted() {
		if e.at.After(after) && !e.stopped {
			pods = append(pods, e.pod)
		}
	}
	return slices.Compact(pods)
}

// worker waits until a Pod, other than those in except, begins a step. It returns that Pod.
func (j *logs) worker(except ...string) (pod string) {
	now := time.Now()
	j.Eventually(func(g Gomega) {
		pods := j.workers(now)
		g.Expect(pods).NotTo(BeEmpty(), "no Pod works")
		pod = pods[len(pods)-1]
		g.Expect(except).NotTo(ContainElement(pod))
	}).Should(Succeed())
	return pod
}

// expectTurns expects that each Pod has finished its last step before another one began its first.
func (j *logs) expectTurns() {
	var notes []journal.Note
	stops := map[string]int{}
	for _, e := range j.sorted() {
		writer := fmt.Sprint(e.pod, "/", stops[e.pod])
		n := journal.Note{At: time.Duration(e.at.UnixNano()), Writer: writer,
			Word: journal.Tick}
		if e.stopped {
			n.Word = journal.Stopped
			stops[e.pod]++
		}
		notes = append(notes, n)
	}
	j.Expect(journal.Overlaps(notes)).To(BeEmpty())
	j.Expect(journal.Killed(notes)).To(BeEmpty())
	j.note("Pods that worked, one after the other: %d", len(j.workers(time.Time{})))
}
