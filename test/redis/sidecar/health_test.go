package sidecar_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
	"github.com/podlease/podlease/internal/testkit/behaviour"
	"github.com/podlease/podlease/internal/testkit/need"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// rankedApp starts an app. It returns the flag that probes it, and a switch that makes it unready.
func rankedApp() (flag string, sick *atomic.Bool) {
	sick = &atomic.Bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if sick.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	DeferCleanup(server.Close)
	spec := probe.Spec{URL: server.URL, PeriodSeconds: 1, TimeoutSeconds: 10, FailureThreshold: 1}
	return "--app-probe=" + spec.String(), sick
}

var _ = Describe("The app's readiness probe", func() {
	It("passes with a Host header, a slow reply, and an app that listens on the Pod's IP", func(ctx SpecContext) {
		ln, err := net.Listen("tcp", "127.0.0.2:0")
		if err != nil {
			need.Skip(GinkgoTB(), "this system has only one loopback address")
		}
		app := http.NewServeMux()
		app.HandleFunc("shop.example/", func(http.ResponseWriter, *http.Request) { time.Sleep(1500 * time.Millisecond) })
		server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: app, ReadHeaderTimeout: time.Minute}}
		server.Start()
		DeferCleanup(server.Close)
		_, port, _ := net.SplitHostPort(ln.Addr().String())
		behaviour.ExpectActive(ctx, sidecar("only", nodes(1), "--app-health=http://127.0.0.1:"+port, "--pod-ip=127.0.0.2",
			`--app-probe={"headers":["Host: shop.example"],"timeoutSeconds":5}`))
	}, SpecTimeout(behaviour.Timeout))

	It("moves the role to a ready standby without an API server", func(ctx SpecContext) {
		// An unready candidate contends half a TTL late, so these specs need a short one.
		redis := nodes(3)
		flag, sick := rankedApp()
		holder := sidecar("holder", redis, flag, "--ttl=3s")
		behaviour.ExpectActive(ctx, holder)
		sick.Store(true)
		flag, _ = rankedApp()
		behaviour.ExpectActive(ctx, sidecar("standby", redis, flag, "--ttl=3s"))
		Eventually(holder.Output).WithContext(ctx).Should(MatchRegexp("AppUnready.*503"))
	}, SpecTimeout(behaviour.Timeout))

	It("follows the kubelet's verdict, and does not leave the lock free", func(ctx SpecContext) {
		redis, dir := nodes(3), GinkgoT().TempDir()
		Expect(os.WriteFile(filepath.Join(dir, "labels"), nil, 0o600)).To(Succeed())
		Expect(os.WriteFile(filepath.Join(dir, "annotations"), []byte(`podlease.io/unready="app"`), 0o600)).To(Succeed())
		behaviour.ExpectActive(ctx, sidecar("unready", redis, "--app-probe={}", "--ttl=3s", "--podinfo-dir="+dir))
		behaviour.ExpectActive(ctx, sidecar("ready", redis, "--app-probe={}", "--ttl=3s"))
	}, SpecTimeout(behaviour.Timeout))
})
