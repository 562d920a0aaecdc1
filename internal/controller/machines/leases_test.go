package machines

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

// fakeLeases is an API server with the Lease of one node. A nil Lease makes it hang.
type fakeLeases struct {
	coordinationclient.LeaseInterface

	events *watch.RaceFreeFakeWatcher
	stored *coordinationv1.Lease
	err    error
}

func (f *fakeLeases) Watch(ctx context.Context, _ metav1.ListOptions) (watch.Interface, error) {
	f.events = watch.NewRaceFreeFake()
	f.events.Add(f.stored)
	context.AfterFunc(ctx, f.events.Stop)
	return f.events, nil
}

func (f *fakeLeases) Get(ctx context.Context, _ string, _ metav1.GetOptions) (*coordinationv1.Lease, error) {
	if f.stored == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.stored, f.err
}

func lease(version string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: "node", ResourceVersion: version},
		Spec:       coordinationv1.LeaseSpec{LeaseDurationSeconds: new(int32(40))},
	}
}

func TestOnlyAWorkingAPIServerConfirmsASilence(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*fakeLeases)
		want state
	}{
		"the Lease is unchanged":        {func(*fakeLeases) {}, silent},
		"a heartbeat arrives late":      {func(f *fakeLeases) { f.stored = lease("3"); f.events.Modify(f.stored) }, alive},
		"the watch misses a heartbeat":  {func(f *fakeLeases) { f.stored = lease("3") }, alive},
		"the watch ends and starts new": {func(f *fakeLeases) { f.events.Stop() }, unknown},
		"the watch reports an error":    {func(f *fakeLeases) { f.events.Error(&metav1.Status{}) }, unknown},
		"the API server hangs":          {func(f *fakeLeases) { f.stored = nil }, unknown},
		"the node is deleted": {
			func(f *fakeLeases) { f.err = apierrors.NewNotFound(coordinationv1.Resource("leases"), "node") }, unknown,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &fakeLeases{stored: lease("1")}
				l := &nodeLeases{client: server}
				go func() { _ = l.Start(t.Context()) }()
				synctest.Wait()
				server.stored = lease("2")
				server.events.Modify(server.stored)
				time.Sleep(11 * time.Second)
				synctest.Wait()
				c.then(server)
				time.Sleep(2 * watchPause)
				_ = l.confirm(t.Context(), "node")
				if got := l.of("node").state(time.Now()); got != c.want {
					t.Errorf("the machine's state is %d, want %d", got, c.want)
				}
			})
		})
	}
}

func TestAMachineIsSilentUntilItsNextHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, c, changes := &fakeLeases{stored: lease("1")}, &Controller{}, atomic.Int32{}
		c.leases.client = server
		go func() { _ = c.leases.Start(t.Context()) }()
		go c.Follow(t.Context(), func(string) { changes.Add(1) })
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "node"}}
		expect := func(after time.Duration, silent bool, changed int32, when string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := c.Of(pod).Silent; got != silent || changes.Load() != changed {
				t.Errorf("%s: silent = %v after %d changes, want %v after %d", when, got, changes.Load(), silent, changed)
			}
		}
		expect(39*time.Second, false, 0, "a Lease of unknown age")
		expect(2*time.Second, true, 1, "a machine that died before the controller started")
		server.stored = lease("2")
		server.events.Modify(server.stored)
		expect(10*time.Second, false, 2, "a heartbeat")
		died := time.Now()
		expect(2*time.Second, true, 3, "an overdue heartbeat")
		expect(time.Hour, true, 3, "a long silence")
		server.events.Stop()
		expect(2*watchPause, true, 3, "a new watch")
		server.events.Modify(lease("3"))
		expect(time.Second, false, 4, "the return")
		if s := c.Of(pod).LastSilence; !s.Covers(died) || s.Covers(died.Add(-11*time.Second)) || s.Covers(time.Now()) {
			t.Errorf("the silence is %v, but the machine died at %v and has returned", s, died)
		}
		server.events.Delete(lease("4"))
		expect(time.Hour, false, 4, "a deleted node")
	})
}

func TestASlowAPIServerLeavesNoSilence(t *testing.T) {
	for gap, want := range map[time.Duration]bool{10700 * time.Millisecond: false, 12 * time.Second: false,
		13 * time.Second: true} {
		var h heartbeats
		start := time.Now()
		h.record("node", heartbeat{at: start, duration: 40 * time.Second})
		h.record("node", heartbeat{at: start.Add(gap), duration: 40 * time.Second})
		if got := h.of("node").silence.Covers(start.Add(gap / 2)); got != want {
			t.Errorf("heartbeats %v apart: silence = %v, want %v", gap, got, want)
		}
	}
}
