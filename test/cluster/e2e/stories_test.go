package e2e_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2/types"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

const (
	// storiesAtOnce is how many stories two cores can run.
	storiesAtOnce = 5
	// forwardersAtOnce is lower, because the nodes have room for only about 13 Pods with a forwarder.
	forwardersAtOnce = 3
	storyTimeout     = 10 * time.Minute
)

// plannedSpecs are the specs that the filters of this run select.
var plannedSpecs types.SpecReports

// story is a spec that mostly waits, and changes only its own namespace. So it can run beside
// others. Ginkgo runs one spec at a time, so a story uses only the assertions of its app.
type story struct {
	namespace, text string
	run             func(*app)
}

func (s story) isPlanned() bool {
	return slices.ContainsFunc(plannedSpecs, func(r SpecReport) bool { return r.LeafNodeText == s.text })
}

// storyResult has the measurements of a story, and the text of its failure, if any.
type storyResult struct {
	figures []string
	failure string
}

// failedAssertion ends a story through a panic.
type failedAssertion string

// together adds a spec for each story to an ordered container. The first spec starts all selected
// stories, and each spec reports the result of its own.
func together(stories ...story) { inTurns(storiesAtOnce, stories) }

// inTurns is like together, with its own limit for the stories that run at once.
func inTurns(atOnce int, stories []story) {
	results := map[string]chan storyResult{}
	BeforeAll(func() {
		ctx, cancel := context.WithCancel(context.Background())
		dir := GinkgoT().TempDir()
		var running sync.WaitGroup
		DeferCleanup(func() { cancel(); running.Wait() })
		queue := make(chan story, len(stories))
		for _, s := range stories {
			if s.isPlanned() {
				queue <- s
			}
		}
		close(queue)
		for range atOnce {
			running.Go(func() {
				for s := range queue {
					results[s.namespace] <- s.play(ctx, dir)
				}
			})
		}
	})
	for _, s := range stories {
		results[s.namespace] = make(chan storyResult, 1)
		It(s.text, func(ctx context.Context) {
			var result storyResult
			Eventually(ctx, results[s.namespace]).Should(Receive(&result))
			for _, figure := range result.figures {
				report("measured", "%s", figure)
			}
			if result.failure != "" {
				Fail(result.failure)
			}
		}, SpecTimeout(2*storyTimeout))
	}
}

// play runs the story in a new namespace.
func (s story) play(ctx context.Context, dir string) (result storyResult) {
	limited, cancel := context.WithTimeout(ctx, storyTimeout)
	a := &app{ctx: limited, namespace: s.namespace, dir: filepath.Join(dir, s.namespace)}
	a.Gomega = NewGomega(func(message string, _ ...int) { panic(failedAssertion(message)) })
	a.SetDefaultEventuallyTimeout(timeout)
	a.SetDefaultEventuallyPollingInterval(500 * time.Millisecond)
	a.SetDefaultConsistentlyPollingInterval(500 * time.Millisecond)
	defer func() {
		cancel()
		a.clients.Wait()
		a.ctx, result.figures = ctx, a.figures
		if cause := recover(); cause != nil {
			result.failure = fmt.Sprintf("%v\n%s", cause, a.evidence())
		}
		_, _ = a.try("kubectl", "delete", "namespace", s.namespace, "--wait=false") // a leftover harms no other story
	}()
	a.kubectl("create", "namespace", s.namespace)
	s.run(a)
	return result
}
