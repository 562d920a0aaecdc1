package redisnode_test

import (
	"errors"
	"testing"
	"time"

	"github.com/onsi/gomega/types"

	"github.com/podlease/podlease/internal/testkit/suite"
	"github.com/podlease/podlease/pkg/redlock"
	"github.com/podlease/podlease/pkg/redlock/redisnode"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// testTimeout bounds steps that have no limit of their own. The machine may be overloaded.
const testTimeout = 20 * time.Second

// longTimeout is testTimeout for a step with hundreds of requests, or with pauses of its own.
const longTimeout = 3 * time.Minute

func TestNode(t *testing.T) {
	suite.Run(t, "Redis node", 3)
}

var _ = BeforeSuite(func() {
	SetDefaultEventuallyTimeout(testTimeout)
	SetDefaultEventuallyPollingInterval(5 * time.Millisecond)
})

var keys = redlock.Keys{
	Lock: "podlease:shop/orders", Fence: "podlease:shop/orders:fence", Channel: "podlease:shop/orders:released",
}

// open makes a node, and closes it after the spec. Its timeouts are long, so that an overloaded
// machine does not look like a broken server.
func open(cfg redisnode.Config) *redisnode.Node {
	GinkgoHelper()
	if cfg.NodeTimeout == 0 {
		cfg.NodeTimeout = testTimeout
	}
	if cfg.DialTimeout == 0 {
		cfg.DialTimeout = testTimeout
	}
	node, err := redisnode.New(cfg)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(node.Close)
	return node
}

type answer struct {
	reply redlock.Reply
	err   error
}

// start sends a request. The channel delivers the answer.
func start(node redlock.Node, timeout time.Duration, req redlock.Request) <-chan answer {
	req.Deadline = time.Now().Add(timeout)
	answers := make(chan answer, 1)
	node.Send(req, func(reply redlock.Reply, err error) { answers <- answer{reply, err} })
	return answers
}

func do(node redlock.Node, req redlock.Request) (redlock.Reply, error) {
	a := <-start(node, testTimeout, req)
	return a.reply, a.err
}

// ask sends a request, and fails the spec if the answer is an error.
func ask(node redlock.Node, req redlock.Request) redlock.Reply {
	GinkgoHelper()
	reply, err := do(node, req)
	Expect(err).NotTo(HaveOccurred())
	return reply
}

func take(token string, change ...func(*redlock.Request)) redlock.Request {
	req := redlock.Request{Op: redlock.OpTake, Keys: keys, Token: token, TTL: time.Minute}
	for _, c := range change {
		c(&req)
	}
	return req
}

func fence(n uint64) func(*redlock.Request) { return func(r *redlock.Request) { r.Fence = n } }
func quarantine(d time.Duration) func(*redlock.Request) {
	return func(r *redlock.Request) { r.Quarantine = d }
}

func probe() redlock.Request { return redlock.Request{Op: redlock.OpProbe, Keys: keys} }

func release(token string) redlock.Request {
	return redlock.Request{Op: redlock.OpRelease, Keys: keys, Token: token, Notice: "bye"}
}

// kindOf returns the kind of a node error, or an empty string.
func kindOf(err error) redlock.ErrorKind {
	var e *redlock.NodeError
	if !errors.As(err, &e) {
		return ""
	}
	return e.Kind
}

func beKind(kind redlock.ErrorKind) types.GomegaMatcher { return WithTransform(kindOf, Equal(kind)) }

// beRefused matches an error of this kind that contains the texts and proves that the server has
// not executed the request.
func beRefused(kind redlock.ErrorKind, texts ...string) types.GomegaMatcher {
	matchers := []types.GomegaMatcher{beKind(kind), MatchError(redlock.ErrNotSent)}
	for _, text := range texts {
		matchers = append(matchers, MatchError(ContainSubstring(text)))
	}
	return And(matchers...)
}
