// Package upgrade_test checks that everything that worked with the last release still works, except for
// the listed breaks. It takes the expectations from that commit's source, programs and chart.
package upgrade_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/tools/go/packages"

	"github.com/podlease/podlease/internal/testkit/release"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
	"github.com/podlease/podlease/internal/testkit/suite"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// timeout only ends a spec that hangs. With cold caches, the first spec compiles for minutes.
const timeout = 15 * time.Minute

func TestUpgrade(t *testing.T) {
	suite.Run(t, "Upgrade", 3)
}

// comparisons has one entry for each kind of name that users rely on.
var comparisons = []struct {
	kind   string
	breaks func(ctx context.Context, old, now *version) []string
}{
	{"Go API", goAPIBreaks},
	{"flags", flagBreaks},
	{"routes", routeBreaks},
	{"JSON fields", jsonBreaks},
	{"metrics", metricBreaks},
	{"annotations", annotationBreaks},
	{"chart values", chartBreaks},
}

var _ = Describe("The working tree, after the last release,", func() {
	old, now := &version{find: release.Last().Checkout}, &version{find: release.WorkingTree}
	for _, c := range comparisons {
		It("keeps the "+c.kind, func(ctx SpecContext) {
			expectOnlyKnownBreaks(c.kind, c.breaks(ctx, old, now))
		}, SpecTimeout(timeout))
	}
	specOfTheChangelog(now)
	specsOfOneLock(old, now)
	specsOfCommands(old, now)
	specOfForwarders(old, now)
	specOfGracePeriods(old, now)
	specOfTheConfiguration(old, now)
})

// lost returns the facts about a release that are no longer true.
func lost(old, now []string) []string {
	GinkgoHelper()
	Expect(old).NotTo(BeEmpty(), "the test finds nothing in the release, so it would notice no break")
	GinkgoWriter.Printf("compared %d facts\n", len(without(old, nil)))
	return without(old, now)
}

// without returns the lines that are not in others, sorted and without duplicates.
func without(lines, others []string) []string {
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	return slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(others, line) })
}

func prefixed(prefix string, lines []string) []string {
	out := make([]string, len(lines))
	for i, line := range lines {
		out[i] = prefix + line
	}
	return out
}

// version is a release or the working tree. It builds and loads only what the specs ask for.
type version struct {
	find     func(context.Context) (release.Tree, error)
	source   release.Tree
	built    string
	packages []*packages.Package
}

func (v *version) tree(ctx context.Context) release.Tree {
	if v.source == "" {
		v.source = must(v.find(ctx))
	}
	return v.source
}

func (v *version) read(ctx context.Context, file string) []byte {
	return must(os.ReadFile(v.tree(ctx).Path(file)))
}

func (v *version) program(ctx context.Context, name string) sidecartest.Program {
	if v.built == "" {
		dir, err := v.tree(ctx).Build(ctx)
		if err != nil {
			AbortSuite(err.Error()) // each further spec would repeat the build
		}
		v.built = dir
	}
	return sidecartest.Program(filepath.Join(v.built, name))
}

func must[T any](value T, err error) T {
	GinkgoHelper()
	Expect(err).NotTo(HaveOccurred())
	return value
}
