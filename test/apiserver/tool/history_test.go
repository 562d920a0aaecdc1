package tool_test

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/sidecarclient"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("podlease history", func() {
	It("names each holder with its machine and cause, and says what it cannot know", func(ctx SpecContext) {
		ns, s := newNamespace(ctx, "history"), answersAs("active", "")
		at := func(second int64) sidecarclient.Time { return sidecarclient.Time{Time: time.Unix(second, 0)} }
		s.history = &sidecarclient.History{Identity: ns + "/web-a", Since: at(1), Terms: []sidecarclient.Term{
			{Holder: ns + "/gone", Start: at(1), StartedEarlier: true, End: at(10), Cause: cause.Expired},
			{Holder: ns + "/web-a", Start: at(20), End: at(30), Cause: cause.RedisQuorum, Killed: new(true)},
			{Holder: ns + "/web-a", Start: at(75)},
		}}
		pod{ns, "web", "web-a", "active", s, func(p *corev1.Pod) { p.Spec.NodeName = "machine-1" }}.create(ctx)
		Expect(podlease(ctx, "history", ns+"/web").stdout).To(And(
			MatchRegexp(`/gone +unknown +before .* ~.* expired +unknown +up to ~10s\n`+
				`.*/web-a +machine-1 .* redis-quorum +yes +45s\n`+
				`.*/web-a +machine-1 .* still active`),
			ContainSubstring("too few Redis nodes"), ContainSubstring("may lack short terms")))
		Expect(podlease(ctx, "history", ns+"/web", "-o=json").stdout).
			To(ContainSubstring(`"cause":"redis-quorum","killed":true,"machine":"machine-1","approximate":false,"gapMs":45000`))
	}, SpecTimeout(timeout))
})
