package sidecar_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"github.com/podlease/podlease/internal/testkit/behaviour"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = Describe("An injected sidecar", func() {
	const label, injected = "podlease.io/injected=\"true\"\n", "podlease.io/status=\"{}\"\n"
	var dir string
	BeforeEach(func() { dir = GinkgoT().TempDir() })
	write := func(name, content string) {
		GinkgoHelper()
		Expect(os.WriteFile(filepath.Join(dir, "next"), []byte(content), 0o600)).To(Succeed())
		Expect(os.Rename(filepath.Join(dir, "next"), filepath.Join(dir, name))).To(Succeed())
	}

	DescribeTable("contends in a copy of its Pod only on request", func(ctx SpecContext, labels, annotations string) {
		write("labels", labels)
		write("annotations", annotations)
		only := sidecar("copy", nodes(3), "--injected", "--podinfo-dir="+dir)
		expectStandby(ctx, only, "paused")
		expectInactive(ctx, only, time.Second)
		write("annotations", `podlease.io/copy="contend"`)
		behaviour.ExpectActive(ctx, only)
	},
		Entry("without metadata", SpecTimeout(behaviour.Timeout), "", ""),
		Entry("with the annotations of a resumed Pod", SpecTimeout(behaviour.Timeout),
			"", injected+`podlease.io/paused="false"`),
		Entry("that the webhook has marked", SpecTimeout(behaviour.Timeout), label, injected+`podlease.io/copy="standby"`),
	)

	DescribeTable("stays paused after the app's resume", func(ctx SpecContext, annotations string) {
		write("labels", label)
		write("annotations", injected+annotations)
		only := sidecar("paused", nodes(3), "--injected", "--podinfo-dir="+dir)
		expectStandby(ctx, only, "paused")
		post(ctx, only, "/v1/pause", http.StatusAccepted)
		post(ctx, only, "/v1/resume", http.StatusAccepted)
		post(ctx, only, "/v1/resume", http.StatusConflict)
		expectStandby(ctx, only, "paused")
		write("annotations", injected)
		behaviour.ExpectActive(ctx, only)
	},
		Entry("in a paused lock", SpecTimeout(behaviour.Timeout),
			"podlease.io/paused=\"true\"\npodlease.io/lock-paused=\"true\""),
		Entry("in a copy", SpecTimeout(behaviour.Timeout), `podlease.io/copy="standby"`),
	)

	DescribeTable("reports a planned stop to the alerts", func(ctx SpecContext, annotations string, want float64) {
		write("labels", label)
		write("annotations", injected+annotations)
		only := sidecar("deleted", nodes(3), "--injected", "--podinfo-dir="+dir, "--grace-period=10m")
		behaviour.ExpectActive(ctx, only)
		Expect(metric(ctx, only, "podlease_planned_stop")).To(BeZero())
		post(ctx, only, "/v1/drain", http.StatusAccepted)
		Expect(metric(ctx, only, "podlease_planned_stop")).To(Equal(want))
		post(ctx, only, "/v1/resume", http.StatusAccepted)
		Expect(metric(ctx, only, "podlease_planned_stop")).To(BeZero())
	},
		Entry("while the app finishes", SpecTimeout(behaviour.Timeout), "", 1.0),
		Entry("unless only the active Pod is Ready", SpecTimeout(behaviour.Timeout), `podlease.io/readiness="active"`, 0.0),
	)

	It("does not contend again after its hook, whoever else resumes it", func(ctx SpecContext) {
		write("labels", label)
		write("annotations", injected+`podlease.io/paused="true"`)
		only := sidecar("deleted", nodes(3), "--injected", "--podinfo-dir="+dir)
		inContainer := func(subcommand string) {
			GinkgoHelper()
			env := []string{"PODLEASE_CONTROL_LISTEN=" + only.Control, "PODLEASE_INJECTED=true"}
			code, _, stderr, err := program.Run(ctx, env, subcommand)
			Expect(code, err).To(BeZero(), stderr)
		}
		inContainer("retire")
		write("annotations", injected)
		expectStandby(ctx, only, "retired")
		post(ctx, only, "/v1/resume", http.StatusConflict)
		inContainer("resume")
		behaviour.ExpectActive(ctx, only)
	}, SpecTimeout(behaviour.Timeout))

	It("stays active after retire until SIGTERM, although its app has closed the port", func(ctx SpecContext) {
		write("labels", label)
		write("annotations", injected)
		app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		DeferCleanup(app.Close)
		quorum := nodes(3)
		active := sidecar("active", quorum, "--injected", "--podinfo-dir="+dir, "--native-sidecar",
			"--stop-budget=500ms", "--app-health="+app.URL, "--app-health-interval=500ms")
		behaviour.ExpectActive(ctx, active)
		standby := sidecar("standby", quorum)
		expectStandby(ctx, standby, "held by active")
		post(ctx, active, "/v1/retire", http.StatusAccepted)
		app.Close()
		expectInactive(ctx, standby, 3*time.Second)
		Expect(status(ctx, active, "/leader")).To(Equal(http.StatusOK))
		active.Terminate()
		behaviour.ExpectActive(ctx, standby)
	}, SpecTimeout(behaviour.Timeout))
})
