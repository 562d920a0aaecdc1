package kernel_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/testkit/exectest"
)

var busyRuns = flag.Int("busy", 1, "how often an app with 200 busy threads loses its sidecar")

// worker is a Pod under a CPU limit, whose guard also answers a probe.
type worker struct {
	exectest.BusyApp
	app, sidecar *container
	kubelet      *kubelet
}

func startWorker(t *testing.T, threads int) *worker {
	t.Helper()
	installTool()
	w := &worker{BusyApp: exectest.NewBusyApp(t)}
	command := append([]string{"busybox"}, w.Command(threads)...)
	p := newProbedPod(t, command)
	w.app = p.start("app")
	w.limit(1000) // podlease exec looks for it when the command starts, which needs the sidecar
	w.sidecar = p.startSidecar()
	w.kubelet = p.startKubelet()
	return w
}

func (w *worker) limit(millicores int) { write(w.app.cgroup+"/cpu.max", fmt.Sprint(millicores*100)) }

func (w *worker) getBusy() {
	w.limit(100)
	w.GetBusy()
}

func (w *worker) niceness() int {
	app := exectest.ChildrenOf(exectest.KeeperOf(w.app.Pid))[0]
	return 20 - must(syscall.Getpriority(syscall.PRIO_PROCESS, app)) // the system call's own scale
}

// failOver expects that the old app's last work comes before the first work of the next one.
func failOver(t *testing.T, threads int, fault func(old *worker)) (old *worker) {
	t.Helper()
	old = startWorker(t, threads)
	eventually(t, "the first Pod works", old.HasWorked)
	next := startWorker(t, 0)
	fault(old)
	eventually(t, "the second Pod works", next.HasWorked)
	time.Sleep(2 * time.Second) // some thread of a living app runs in each period of its limit

	gap := old.GapBefore(next.BusyApp)
	t.Logf("the gap is %.2f s", gap.Seconds())
	if gap < 0 {
		t.Error("two apps have worked at once")
	}
	return old
}

func TestTheFuseStopsACommandWhoseGuardAndKeeperDoNotRun(t *testing.T) {
	var starved []int
	old := failOver(t, 0, func(old *worker) {
		starved = []int{old.app.Pid, exectest.KeeperOf(old.app.Pid)}
		for _, pid := range starved {
			check(syscall.Kill(pid, syscall.SIGSTOP))
		}
	})
	for _, pid := range slices.Backward(starved) {
		check(syscall.Kill(pid, syscall.SIGCONT))
	}
	eventually(t, "the log names the fuse", func() bool {
		return strings.Contains(old.app.output.String(), "the fuse has blown")
	})
}

func TestABusyAppStopsInTime(t *testing.T) {
	for run := range *busyRuns {
		t.Run(fmt.Sprint("busy", run), func(t *testing.T) {
			old := failOver(t, 200, func(old *worker) {
				old.getBusy()
				check(old.sidecar.Kill())
			})
			old.limit(1000) // or the end takes long
		})
	}
}

func TestOnlyAThrottledCommandGetsTheLowestPriority(t *testing.T) {
	w := startWorker(t, 2)
	eventually(t, "the Pod works", w.HasWorked)
	nicenessAfterStall := func() int {
		time.Sleep(3 * time.Second) // the throttling of the start no longer counts
		check(w.sidecar.Signal(syscall.SIGSTOP))
		time.Sleep(2500 * time.Millisecond) // long enough to threaten the permit
		check(w.sidecar.Signal(syscall.SIGCONT))
		time.Sleep(time.Second)
		return w.niceness()
	}
	if got := nicenessAfterStall(); got != 0 {
		t.Errorf("an idle app has the niceness %d, want 0", got)
	}
	w.getBusy()
	if got := nicenessAfterStall(); got != 19 {
		t.Errorf("a throttled app has the niceness %d, want 19", got)
	}
}
