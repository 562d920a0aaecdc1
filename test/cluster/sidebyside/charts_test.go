package sidebyside_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	"github.com/podlease/podlease/internal/cli/adopt"
	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// chart is a real program under a Helm chart that knows nothing of podlease. It passes through the
// steps that podlease adopt prints, an upgrade and its rollback, a dead machine, and the printed way
// back.
type chart struct {
	// name is that of the folder in testdata/charts, the release, the workload and the Service.
	name string
	// kind is that of the workload. Empty means Deployment.
	kind string
	// helm is the program helm or helm4.
	helm string
	// valuesKey is the key below which the chart nests its values, if any.
	valuesKey string
	// claim is the access mode of the chart's claim, if it has one.
	claim string
	// values are set on both sides.
	values string
	// podleaseValues give the side with podlease a mode from the start. Otherwise, adopt adds it.
	podleaseValues string
	// user returns a new client, and a check that the program has kept its data, or nil. A
	// worker has no user, and writes to the journal.
	user func() (*client, func(*side))

	// flags are those of podlease adopt, and gain is what it must promise.
	flags []string
	gain  adopt.Gain
	// onlySteps means that the chart has no value for adopt's optional advice.
	onlySteps bool
	// rollsBack ends the way back with helm rollback, and not with the old values.
	rollsBack bool

	upgrade, deadMachine limits
}

// limits says what podlease may cost in an event. They leave room for a busy machine.
type limits struct {
	bound
	// backWithin is the longest time without work, whatever the control does.
	backWithin time.Duration
}

var (
	// The steps of adopt and its way back may end all Pods before they start new ones.
	restartsOnce = limits{bound: bound{requests: 225, idle: 45 * time.Second}}
	// A Service with a number loses only the connections to an app that starts or stops.
	handsOver = limits{bound: bound{requests: 25, idle: 10 * time.Second}, backWithin: 15 * time.Second}
	failsOver = limits{backWithin: 35 * time.Second}
	// A worker without podlease goes on writing on a machine that is cut off.
	workerFailsOver = limits{bound: bound{idle: failsOver.backWithin}, backWithin: failsOver.backWithin}
)

var charts = []chart{
	{
		name: "etcd", helm: "helm4", claim: "ReadWriteMany", user: etcdUser,
		gain: adopt.FailOver, rollsBack: true,
		upgrade: handsOver, deadMachine: failsOver,
	},
	{
		name: "mosquitto", helm: "helm4", user: mosquittoUser,
		flags: []string{"--first-rollout=recreate"}, gain: adopt.FailOver, rollsBack: true,
		upgrade: handsOver, deadMachine: failsOver,
	},
	{
		name: "postgres", helm: "helm", claim: "ReadWriteMany", user: postgresUser,
		flags: []string{"--stop-signal=INT"}, gain: adopt.FailOver,
		upgrade: restartsOnce, deadMachine: limits{backWithin: 2 * time.Minute},
	},
	{
		name: "prometheus", helm: "helm4", valuesKey: "server", claim: "ReadWriteOnce", user: prometheusUser,
		gain:    adopt.Nothing, // its standby is optional, and shares the machine
		upgrade: handsOver, deadMachine: restartsOnce,
	},
	{
		name: "pushgateway", helm: "helm", user: pushgatewayUser,
		flags: []string{"--accept=volume/storage"}, gain: adopt.FailOver, rollsBack: true,
		upgrade: handsOver, deadMachine: failsOver,
	},
	relayChart("helm"), relayChart("helm4"), ledgerChart("helm"), ledgerChart("helm4"),
}

// relayChart and ledgerChart are workers that fix one replica, and have no value for the strategy.
func relayChart(helm string) chart {
	return chart{
		name: "relay", helm: helm, claim: "ReadWriteMany",
		gain: adopt.FailOver, onlySteps: true,
		upgrade: handsOver, deadMachine: workerFailsOver,
	}
}

func ledgerChart(helm string) chart {
	return chart{
		name: "ledger", kind: "StatefulSet", helm: helm,
		flags: []string{"--accept=volume/journal"}, gain: adopt.FailOver, onlySteps: true,
		upgrade: handsOver, deadMachine: workerFailsOver,
	}
}

func (c chart) rowName() string { return "chart-" + c.name + "-" + c.helm }

// outage is the least time for which the machine stays dead. Kubernetes notices after 40 s.
const outage = 50 * time.Second

// chartsAtOnce is how many charts two cores can carry. With nine, the API server needs seconds for a
// request, and even a control's upgrade takes a minute.
const chartsAtOnce = 3

func runCharts(t *testing.T, cluster testCluster) {
	for group := range slices.Chunk(charts, chartsAtOnce) {
		runTogether(t, cluster, group)
	}
}

// runTogether runs some charts at once, so that they share one death of a machine.
func runTogether(t *testing.T, cluster testCluster, group []chart) {
	var death, revival barrier
	var died time.Duration
	death.do = func(s *side) {
		died = boottime.Now()
		s.run(clusterScript, "partition", doomedNode)
	}
	revival.do = func(s *side) {
		s.wait(died + outage - boottime.Now())
		reconnect(s.t, doomedNode)
	}
	seats := make([]machineSeats, len(group))
	for n := range seats {
		seats[n] = machineSeats{death.seat(), revival.seat()}
	}
	var all sync.WaitGroup
	for n, c := range group {
		all.Go(func() {
			defer seats[n].death.leave()
			defer seats[n].revival.leave()
			t.Run(c.rowName(), func(t *testing.T) { c.run(t, cluster, seats[n]) })
		})
	}
	if all.Wait(); died > 0 {
		reconnect(t, doomedNode) // if all charts have failed meanwhile
	}
}

// barrier calls do once, when each chart waits for that or has ended.
type barrier struct {
	missing sync.WaitGroup
	once    sync.Once
	do      func(*side)
}

// seat is the place of one chart at a barrier.
type seat struct {
	*barrier
	leave func()
}

type machineSeats struct{ death, revival seat }

func (b *barrier) seat() seat {
	b.missing.Add(1)
	return seat{b, sync.OnceFunc(b.missing.Done)}
}

// pass must be called by both sides.
func (at seat) pass(s *side) {
	s.once(func() {
		at.leave()
		at.missing.Wait()
		at.once.Do(func() { at.do(s) })
	})
}

func (c chart) run(t *testing.T, cluster testCluster, machine machineSeats) {
	if cluster.nodes < 3 {
		t.Skipf("needs 3 nodes, and the cluster has %d", cluster.nodes)
	}
	events := []struct {
		name string
		limits
		prepare, do func(*helmRelease)
		got         comparison
	}{
		{name: "adoption", limits: restartsOnce, do: (*helmRelease).adopt},
		{name: "helm upgrade", limits: c.upgrade, do: (*helmRelease).newVersion},
		{name: "helm rollback", limits: c.upgrade, do: (*helmRelease).lastVersion},
		{
			name: "dead machine", limits: c.deadMachine, prepare: (*helmRelease).workOnDoomedNode,
			do: func(r *helmRelease) { r.machineDies(machine) },
		},
		{name: "way back", limits: restartsOnce, do: (*helmRelease).goBack},
	}
	row{name: c.rowName()}.onBothSides(t, cluster, func(s *side) {
		r := install(s, c)
		var keptData func(*side)
		if c.user != nil {
			s.row.client, keptData = c.user()
		}
		defer s.startClient()()
		for n := range events {
			e := &events[n]
			if e.prepare != nil {
				e.prepare(r)
			}
			*e.got.of(s) = r.observe(e.name, e.do)
			if keptData != nil {
				keptData(s)
			}
		}
		r.scaleToZero()
	}, func() {
		for _, e := range events {
			for _, fault := range e.faults(e.got) {
				t.Errorf("%s: %s", e.name, fault)
			}
		}
		if rollingWorker := c.user == nil && c.kind == ""; rollingWorker && events[0].got.control.overlaps == 0 {
			t.Error("the rolling update of the control had no two writers, so the journal proves nothing")
		}
	})
}

// observe causes an event, and returns the work until both sides worked again.
func (r *helmRelease) observe(event string, do func(*helmRelease)) result {
	r.Expect(r.worksWithin(timeout)).To(BeTrue(), "%s: the app does not work before the event", event)
	r.meet()
	r.began = boottime.Now()
	do(r)
	r.Expect(r.worksWithin(timeout)).To(BeTrue(), "%s: the app does not work after the event", event)
	r.meet()
	got := summarize(r.requests.all(), r.workersNotes(), r.began, boottime.Now())
	r.t.Logf("%s, from %s: %v", event, wallTime(r.began), got)
	return got
}

// workersNotes leaves out the notes of a server, which only its clients may judge.
func (r *helmRelease) workersNotes() []journal.Note {
	if r.chart.user != nil {
		return nil
	}
	return r.notes()
}

func (l limits) faults(got comparison) []string {
	faults := row{bound: l.bound}.faults(got)
	if l.backWithin > 0 && got.podlease.idle > l.backWithin {
		faults = append(faults, "podlease was without work for "+seconds(got.podlease.idle)+", allowed are "+
			seconds(l.backWithin))
	}
	return faults
}

// workOnDoomedNode leaves the place of a standby to the scheduler, and moves only the role.
func (r *helmRelease) workOnDoomedNode() {
	nodes := r.podFields(".spec.nodeName")
	if !r.withPodlease || r.chart.gain != adopt.FailOver {
		r.Expect(nodes).To(HaveEach(doomedNode))
		return
	}
	r.Expect(nodes).To(ConsistOf(doomedNode, Not(Equal(doomedNode))), "the standby must be on another machine")
	r.moveRoleTo(doomedNode)
}

// machineDies keeps the machine dead until each app that should survive it works again. The
// machine's Pods still run, and still reach their volumes.
func (r *helmRelease) machineDies(machine machineSeats) {
	before := r.workersNotes()
	machine.death.pass(r.side)
	died := boottime.Now()
	if r.withPodlease && r.chart.deadMachine.backWithin > 0 {
		r.Expect(r.worksWithin(timeout)).To(BeTrue(), "the app does not work while the machine is dead")
	}
	machine.revival.pass(r.side)
	switch after := r.workersNotes(); {
	case r.chart.user == nil && r.withPodlease:
		r.Expect(after[len(after)-1].Writer).NotTo(Equal(before[len(before)-1].Writer), "no standby has taken over")
	case r.chart.user != nil && !r.withPodlease:
		r.Expect(summarize(r.requests.all(), nil, died, boottime.Now()).idle).
			To(BeNumerically(">", outage-steady), "the control has survived the machine, so the event proves nothing")
	}
	r.replaced()
}

func TestAnEventOfAChartFailsBeyondEachLimit(t *testing.T) {
	g := NewWithT(t)
	l, control := limits{backWithin: time.Second}, result{failed: 9, idle: time.Minute}
	g.Expect(l.faults(comparison{control, result{idle: time.Second}})).To(BeEmpty())
	g.Expect(l.faults(comparison{control, result{idle: 2 * time.Second}})).To(HaveLen(1))
	g.Expect(l.faults(comparison{control, result{failed: 10}})).To(HaveLen(1))
}
