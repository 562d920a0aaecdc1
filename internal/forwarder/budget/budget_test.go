package budget

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	kib, mib = 1 << 10, 1 << 20
	memory   = 64 * mib // its pool has 24 MiB
	far      = 50 * time.Millisecond
)

func TestLimits(t *testing.T) {
	long, longAndFar := Sample{Moved: 4 * mib}, Sample{Moved: 4 * mib, RoundTrip: far}
	for name, tc := range map[string]struct {
		before Sample // while the flow is alone
		others int    // what other flows hold afterwards
		now    Sample // a second later
		want   Limits
	}{
		"small messages need no larger buffer":   {now: Sample{Moved: 3 * kib}, want: Limits{least, 0}},
		"a waiting request gets none":            {now: Sample{Received: least}, want: Limits{least, 0}},
		"a buffer stays ahead of slow start":     {now: Sample{Moved: 8 * kib}, want: Limits{64 * kib, 0}},
		"a near sender needs little":             {now: long, want: Limits{ample, 0}},
		"a distant sender gets megabytes":        {now: longAndFar, want: Limits{8 * mib, 0}},
		"but only half of what is left":          {others: 21 * mib, now: longAndFar, want: Limits{mib, 0}},
		"an empty pool leaves the least sizes":   {others: 30 * mib, now: longAndFar, want: Limits{least, least}},
		"a lone distant download has no limit":   {now: Sample{Sent: 4 * mib}, want: Limits{least, 0}},
		"a download at its share gets one":       {others: 21 * mib, now: Sample{Sent: 2 * mib}, want: Limits{least, mib}},
		"an idle flow keeps what no other needs": {before: longAndFar, want: Limits{8 * mib, 0}},
		"it returns that when memory is scarce":  {before: longAndFar, others: 9 * mib, want: Limits{ample, 0}},
		"it never returns its kept size":         {before: long, others: 30 * mib, want: Limits{ample, least}},
		"a busy flow ignores a small change of its share": {
			before: longAndFar, others: 9 * mib, now: longAndFar, want: Limits{8 * mib, 0},
		},
		"but not a large one": {before: longAndFar, others: 15 * mib, now: longAndFar, want: Limits{4 * mib, 0}},
	} {
		b := New(memory)
		flow, others := b.Open(0), b.Open(0)
		b.Update(&flow, 0, tc.before)
		b.Update(&others, 0, Sample{Sent: tc.others})
		if got := b.Update(&flow, time.Second, tc.now); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestLevels(t *testing.T) {
	type levels struct{ scarce, relieved, full bool }
	for name, tc := range map[string]struct {
		flows, held int
		want        levels
	}{
		"idle connections need no samples":   {4096, 0, levels{relieved: true}},
		"a used pool only slows transfers":   {800, 40 * mib, levels{scarce: true, relieved: true}},
		"resets go on below the limit":       {800, 44 * mib, levels{scarce: true}},
		"sockets leave less room for bytes":  {4096, 33 * mib, levels{scarce: true, full: true}},
		"the processes keep their own share": {1, 48 * mib, levels{scarce: true, full: true}},
	} {
		b := New(memory)
		for range tc.flows {
			flow := b.Open(0)
			b.Update(&flow, 0, Sample{Sent: tc.held / tc.flows})
		}
		if got := (levels{b.Scarce(), b.Relieved(), b.Full()}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestPooledConnectionsLeaveRoomForADistantUpload(t *testing.T) {
	b := New(memory)
	for range 600 {
		flow := b.Open(0)
		b.Update(&flow, 0, Sample{Moved: 200 * kib})
	}
	upload := b.Open(0)
	if got := b.Update(&upload, 0, Sample{Moved: mib, RoundTrip: far}); got.Receive < 4*mib {
		t.Errorf("the upload gets %d bytes, want at least 4 MiB", got.Receive)
	}
}

func TestABurstIntoAllBuffersFitsIntoThePool(t *testing.T) {
	for seed := range uint64(20) {
		random, b, now := rand.New(rand.NewPCG(seed, 0)), New(memory), time.Duration(0)
		flows := make([]Flow, 1+random.IntN(1000))
		for i := range flows {
			flows[i] = b.Open(now)
		}
		granted, sum := make([]int, len(flows)), 0
		for range 5000 {
			now += time.Duration(random.IntN(3)) * time.Millisecond
			i := random.IntN(len(flows))
			sample := Sample{Moved: random.IntN(1 << random.IntN(23)), RoundTrip: far * time.Duration(i%3)}
			sum -= granted[i]
			granted[i] = b.Update(&flows[i], now, sample).Receive - least
			if sum += granted[i]; sum > b.pool() {
				t.Fatalf("seed %d: the buffers have %d bytes above the least, want at most %d", seed, sum, b.pool())
			}
		}
		for i := range flows {
			b.Close(&flows[i])
		}
		if *b != *New(memory) {
			t.Errorf("seed %d: without flows, the budget is %+v, want a new one", seed, *b)
		}
	}
}

func TestResetOrder(t *testing.T) {
	b := New(memory)
	flow := func(movedAt time.Duration, held int) *Flow {
		f := b.Open(0)
		b.Update(&f, movedAt, Sample{Moved: 1})
		b.Update(&f, time.Hour, Sample{Received: held})
		return &f
	}
	request, stalled, moving := flow(0, kib), flow(time.Second, least), flow(time.Minute, mib)
	got := slices.SortedFunc(slices.Values([]*Flow{request, moving, stalled}), ResetOrder)
	if !slices.Equal(got, []*Flow{stalled, moving, request}) {
		t.Errorf("got %+v, %+v, %+v; want the stalled transfer first, and the small request last", got[0], got[1], got[2])
	}
}
