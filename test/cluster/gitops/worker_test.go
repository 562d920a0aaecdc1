package gitops_test

import (
	"context"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const orders = "deployment/orders"

// worker is the Deployment of testdata/worker.yaml.
type worker struct {
	Journal journal.Journal
	Wave    int
	Forward bool
}

func newWorker() worker { return worker{Journal: journal.New(GinkgoT(), "/usr/local/bin/sh")} }

func (w worker) manifests() string { return render("worker.yaml", w) }

// term is what a command writes again and again: the name of its Pod, and its fencing token.
type term string

func (t term) pod() string { return journal.Pod(string(t)) }

func (w worker) notes() []journal.Note {
	GinkgoHelper()
	notes, err := w.Journal.Read()
	Expect(err).NotTo(HaveOccurred())
	return notes
}

// works waits until a command writes, and returns its term.
func (w worker) works(ctx context.Context) term {
	GinkgoHelper()
	before := len(w.notes())
	Eventually(ctx, func() int { return len(w.notes()) }).Should(BeNumerically(">", before), "no command works")
	all := w.notes()
	return term(all[len(all)-1].Writer)
}

// faults returns the commands that worked without a lease, or again after another one had begun.
func (w worker) faults() (found []term) {
	notes := w.notes()
	overlaps := journal.Overlaps(notes)
	for _, t := range journal.Terms(notes) {
		hasToken := !strings.HasSuffix(t.Writer, "/")
		if !hasToken || slices.ContainsFunc(overlaps, func(o journal.Overlap) bool { return o.Earlier == t }) {
			found = append(found, term(t.Writer))
		}
	}
	return found
}

// staysIn expects that only the command of this term works, for as long as a second one would need.
func (w worker) staysIn(ctx context.Context, t term) {
	GinkgoHelper()
	Consistently(ctx, w.faults).WithTimeout(2 * ttl).Should(BeEmpty())
	Expect(w.works(ctx)).To(Equal(t))
}

// handsOver ends the current term, and expects that another Pod works next.
func (w worker) handsOver(ctx context.Context, namespace string) term {
	GinkgoHelper()
	before := w.works(ctx)
	kubectl(ctx, "delete", "pod", before.pod(), "--namespace", namespace)
	next := w.works(ctx)
	Expect(next.pod()).NotTo(Equal(before.pod()))
	Expect(w.faults()).To(BeEmpty())
	return next
}

// deleteStandbys makes Kubernetes replace all Pods except that of the term.
func deleteStandbys(ctx context.Context, namespace string, t term) {
	GinkgoHelper()
	kubectl(ctx, "delete", "pods", "--namespace", namespace, "--selector=app=orders",
		"--field-selector=metadata.name!="+t.pod())
}

// refusals polls the reasons for which the API server has refused Pods.
func refusals(ctx context.Context, namespace string) AsyncAssertion {
	return eventuallyGet(ctx, namespace, "events", "{..message}", "--field-selector=reason=FailedCreate")
}
