package kernel_test

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
	"github.com/podlease/podlease/internal/testkit/tcpload"
)

// installTool copies podlease exec to the folder that all Pods share.
var installTool = sync.OnceFunc(func() {
	check(os.MkdirAll(podview.ToolDir, 0o755))
	run("/podlease-exec install " + podview.ToolPath)
})

func TestACommandStopsBeforeTheNextOneStarts(t *testing.T) {
	// The work runs in a daemon, and ignores SIGTERM.
	const script = `trap '' TERM
		busybox setsid busybox sh -c 'while echo $HOSTNAME >>/tmp/work; do busybox usleep 50000; done' & wait`
	installTool()
	writers := func() []string {
		work, _ := os.ReadFile("/tmp/work")
		return slices.Compact(strings.Fields(string(work)))
	}

	var want []string
	var sidecars []*container
	for range 2 {
		p := newPod(t, map[string]string{annotations.Mode: "worker"}, "busybox", "sh", "-c", script)
		p.start("app")
		sidecars = append(sidecars, p.startSidecar())
		want = append(want, p.manifest.Name)
		eventually(t, "the first Pod works", func() bool { return len(writers()) > 0 })
	}
	check(sidecars[0].Kill())
	eventually(t, "the second Pod works", func() bool { return len(writers()) > 1 })
	time.Sleep(3 * time.Second)
	if got := writers(); !slices.Equal(got, want) {
		t.Errorf("the Pods have worked in the order %v, want %v", got, want)
	}
}

func TestClientsThatDoNotReadCostNoTerm(t *testing.T) {
	p := newPod(t, nil)
	p.startSidecar()
	eventually(t, "the Pod is active", func() bool { return p.leadership().Active })
	before := p.leadership()
	tcpload.Pipeline(t, p.port(podview.PortName), "/metrics", 256)
	time.Sleep(12 * time.Second) // more than a TTL
	if after := p.leadership(); !after.Active || after.Term != before.Term {
		t.Errorf("the sidecar reports %+v, want the term %s", after, before.Term)
	}
}
