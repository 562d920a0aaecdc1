package operations_test

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/base/boottime"
	report "github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/lease/cause"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/testkit/journal"

	. "github.com/onsi/gomega"
)

// This file compares what podlease status and podlease history report with the journal and the operations.

// needOperation has the causes that a busy machine cannot bring about without an operation of the test.
var needOperation = []cause.Cause{
	cause.Expired, cause.Pause, cause.Cordon, cause.StepDown, cause.AppFailed, cause.AppExit, cause.SecondHolder,
}

// allWorkloads stands for the name of each workload.
const allWorkloads = ""

// possibleCause is an operation that may end a workload's terms.
type possibleCause struct {
	workload string
	cause    cause.Cause
	during   span
}

type possibleCauses []possibleCause

// include reports whether an operation with this cause has affected the workload at some moment of a span.
func (all possibleCauses) include(w workload, why cause.Cause, within span) bool {
	return slices.ContainsFunc(all, func(p possibleCause) bool {
		affects := p.workload == w.Name || p.workload == allWorkloads
		overlaps := p.during.from <= within.until && within.from <= p.during.until
		return p.cause == why && affects && overlaps
	})
}

// mayEndTerms records that an operation begins.
func (r *run) mayEndTerms(workload string, why cause.Cause) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.causes)
	r.causes = append(r.causes, possibleCause{workload, why, span{boottime.Now(), timing.Never}})
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.causes[i].during.until = boottime.Now()
	}
}

func (r *run) causesSoFar() possibleCauses {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.causes)
}

// judgeReports needs workloads that have recovered. It skips CronJobs, whose sidecars end with each run.
func (r *run) judgeReports() {
	for _, w := range r.workloads {
		if !w.singleton() || w.Cron {
			continue
		}
		var status struct{ Locks []report.Lock }
		var history report.History
		began := boottime.Now()
		output := r.read("status", w, &status) + "\n" + r.read("history", w, &history)
		asked := span{began, boottime.Now()}
		sleep(r.t.Context(), time.Second) // the next notes show whether the term has outlasted the questions
		r.Expect(status.Locks).To(HaveLen(1), output)
		r.Expect(history.Terms).NotTo(BeEmpty(), output)

		known := truth{w, r.seen.notesOf(w), r.causesSoFar()}
		wrong := known.againstPresent(asked, status.Locks[0], history.Terms[len(history.Terms)-1])
		var causes []cause.Cause
		for _, term := range history.Terms {
			wrong = append(wrong, known.againstTerm(term)...)
			causes = append(causes, term.Cause)
		}
		r.t.Logf("the history of %s has the causes %q", w.Name, causes)
		if len(wrong) > 0 {
			r.t.Errorf("podlease is wrong about %s: %q\n%s", w.Name, wrong, output)
		}
	}
}

// read decodes the JSON of a command, and also returns it.
func (r *run) read(command string, w workload, into any) string {
	output, err := r.podlease(command, w.Name, "--output=json")
	r.Expect(err).NotTo(HaveOccurred())
	r.Expect(json.Unmarshal([]byte(output), into)).To(Succeed())
	return output
}

// truth is what the test knows about a workload without podlease. Its methods return the contradictions.
type truth struct {
	workload workload
	notes    []journal.Note
	causes   possibleCauses
}

// againstPresent checks the reports of the present term, if one app has worked all the time of the questions.
func (t truth) againstPresent(asked span, status report.Lock, last report.Term) (wrong []string) {
	terms := journal.Terms(t.notes)
	present := terms[len(terms)-1]
	if present.From > asked.from || present.Until < asked.until {
		return nil
	}
	works := journal.Pod(present.Writer)
	if status.HolderKnown && path.Base(status.Holder) != works {
		wrong = append(wrong, fmt.Sprintf("status names the holder %q, but %s works", status.Holder, works))
	}
	for _, c := range status.Candidates {
		if c.Answered && (c.Role == "active") != (c.Name == works) {
			wrong = append(wrong, fmt.Sprintf("status calls %s %s, but %s works", c.Name, c.Role, works))
		}
	}
	if path.Base(last.Holder) != works || last.EndWasSeen() {
		wrong = append(wrong, "the history lacks the present term of "+works)
	}
	return wrong
}

// againstTerm checks one row of the history. A row whose end is unknown claims nothing.
func (t truth) againstTerm(term report.Term) (wrong []string) {
	if !term.EndWasSeen() {
		return nil
	}
	holder := path.Base(term.Holder)
	active := span{sinceBoot(term.Start.Time), sinceBoot(term.End.Time)}
	but := func(format string, args ...any) {
		row := fmt.Sprintf("%s was active for %v until %s", holder, active, term.Cause)
		wrong = append(wrong, row+", but "+fmt.Sprintf(format, args...))
	}

	// A lease expires up to a TTL after its fault, and an order may wait for a stopped kubelet.
	causedWithin := span{active.until - time.Minute, active.until + margin}
	if term.Cause == cause.Expired {
		causedWithin = span{active.until - timing.DefaultTTL, active.until + timing.DefaultTTL}
	}
	if slices.Contains(needOperation, term.Cause) && !t.causes.include(t.workload, term.Cause, causedWithin) {
		but("no operation explains that cause")
	}

	nextStart := active.until
	if term.GapMs != nil {
		nextStart += time.Duration(*term.GapMs) * time.Millisecond
	}
	const clockError = 100 * time.Millisecond
	var lastWork time.Duration
	for _, n := range t.notes {
		if n.At < active.from+clockError || n.At > nextStart-clockError {
			continue
		}
		if journal.Pod(n.Writer) != holder {
			but("%s worked at %s, before the next term", n.Writer, clock(n.At))
			return wrong
		}
		lastWork = n.At
	}
	if t.workload.Incident != nil || lastWork == 0 { // an app with an incident may be active without work
		return wrong
	}

	mayFinishFor := time.Duration(t.workload.PreStopSeconds+t.workload.StopSeconds)*time.Second + margin
	if term.Cause == cause.Expired { // the end is the last renewal, and a holder that is cut off works on
		mayFinishFor = timing.DefaultTTL
	}
	if lastWork > active.until+mayFinishFor || lastWork < active.until-steady {
		but("its last work was at %s", clock(lastWork))
	}
	return wrong
}

// sinceBoot converts a time to the journal's clock.
func sinceBoot(t time.Time) time.Duration { return boottime.Now() - time.Since(t) }

func TestTheJudgeSeesWrongReports(t *testing.T) {
	const s = time.Second
	boot := time.Now().Add(-boottime.Now())
	// The Pod a works until 30 s, and b from 32 s on.
	known := truth{workload: worker}
	for at := s; at <= 30*s; at += s {
		known.notes = append(known.notes, journal.Note{At: at, Writer: "a/1"})
	}
	known.notes = append(known.notes, journal.Note{At: 32 * s, Writer: "b/2"}, journal.Note{At: 60 * s, Writer: "b/2"})
	ofA := func(end time.Duration, why cause.Cause, gap time.Duration) (term report.Term) {
		term.Holder = "shop/a"
		term.Start.Time = boot
		term.End.Time = boot.Add(end)
		term.Cause = why
		term.GapMs = new(gap.Milliseconds())
		return term
	}
	g := NewWithT(t)
	g.Expect(known.againstTerm(ofA(30*s, cause.Released, s))).To(BeEmpty())
	g.Expect(known.againstTerm(ofA(30*s, cause.Released, 11*s))).To(ConsistOf(ContainSubstring("b/2 worked")))
	g.Expect(known.againstTerm(ofA(21*s, cause.Released, 10*s))).To(ConsistOf(ContainSubstring("its last work")))
	g.Expect(known.againstTerm(ofA(22*s, cause.Expired, 10*s))).To(ConsistOf(ContainSubstring("no operation")))
	known.causes = possibleCauses{{allWorkloads, cause.Expired, span{23 * s, 50 * s}}}
	g.Expect(known.againstTerm(ofA(22*s, cause.Expired, 10*s))).To(BeEmpty())

	stale := report.Lock{
		Holder: "shop/a", HolderKnown: true, Candidates: []report.Role{{Name: "a", Answered: true, Role: "active"}},
	}
	g.Expect(known.againstPresent(span{50 * s, 51 * s}, stale, ofA(30*s, cause.Released, s))).To(HaveLen(3))
}
