package gitops_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const orders = "deployment/orders"

// worker is the Deployment of testdata/worker.yaml.
type worker struct {
	Journal string // the folder to which all its Pods write
	Wave    int
	Forward bool
}

func newWorker() worker { return worker{Journal: GinkgoT().TempDir()} }

func (w worker) manifests() string { return render("worker.yaml", w) }

// term is what a command writes again and again: the name of its Pod, and its fencing token.
type term string

func (t term) pod() string { return strings.Fields(string(t))[0] }

// lines returns all that the commands have written, in their order.
func (w worker) lines() (all []term) {
	GinkgoHelper()
	text, err := os.ReadFile(filepath.Join(w.Journal, "lines"))
	if !errors.Is(err, fs.ErrNotExist) {
		Expect(err).NotTo(HaveOccurred())
	}
	for line := range strings.Lines(string(text)) {
		if whole, ok := strings.CutSuffix(line, "\n"); ok {
			all = append(all, term(whole))
		}
	}
	return all
}

// works waits until a command writes, and returns its term.
func (w worker) works(ctx context.Context) term {
	GinkgoHelper()
	before := len(w.lines())
	Eventually(ctx, func() int { return len(w.lines()) }).Should(BeNumerically(">", before), "no command works")
	all := w.lines()
	return all[len(all)-1]
}

// faults returns the commands that worked without a lease, or again after another one had begun.
func (w worker) faults() (found []term) {
	seen := map[term]bool{}
	for _, t := range slices.Compact(w.lines()) {
		if (seen[t] || strings.HasSuffix(string(t), "token=")) && !slices.Contains(found, t) {
			found = append(found, t)
		}
		seen[t] = true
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
