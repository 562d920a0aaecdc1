package release

import (
	"fmt"
	"time"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/cli/cluster"
)

// Verdict says how the wait for a release has ended. Programs read its values.
type Verdict string

// The verdicts.
const (
	Works        Verdict = "works"
	Failed       Verdict = "failed" // the revision does not work, and going back is right and safe now
	LockPaused   Verdict = "paused"
	KeepsOldPods Verdict = "keeps-old-pods"
	Replaced     Verdict = "replaced" // by an undo, a newer release, or the deletion of the workload
	TimedOut     Verdict = "timeout"
)

// State is the state of a workload's newest revision.
type State struct {
	// Verdict is empty while the state can still change by itself. Reason then says what is missing.
	Verdict   Verdict `json:"verdict"`
	Namespace string  `json:"namespace"`
	// Workload is a name for kubectl, such as deployment/orders.
	Workload string `json:"workload"`
	// Revision is as in [podview.Revision]. It is empty if it is unknown.
	Revision string `json:"revision,omitempty"`
	Reason   string `json:"reason"`
	// WayBack is set if the verdict is Failed.
	WayBack string `json:"wayBack,omitempty"`
	// Untried is set if the verdict is Works, although the revision has skipped its trial and no Pod of it is active.
	Untried bool `json:"untried,omitempty"`

	fault fault
}

func waiting(format string, args ...any) State {
	return State{Reason: fmt.Sprintf(format, args...)}
}

// Look has a workload and its Pods at one moment.
type Look struct {
	Now      time.Time
	Workload advice.Workload
	// Pods are those of the workload, also if they lack the sidecar.
	Pods []cluster.Candidate
	// Newest is the newest revision. It may be empty while that revision has no Pod.
	Newest string
	// Overdue says that the timeout has passed.
	Overdue bool
	// Ask returns the answers of the new Pods, and the Pods of other workloads with their lock. The judge
	// calls it last, because a silent sidecar takes seconds.
	Ask func(current []cluster.Candidate) (own []cluster.Member, others []cluster.Candidate, err error)
}

// Judge judges one release. Its zero value is ready for the first look.
type Judge struct {
	// TimeoutGiven says that the user has chosen the timeout. A fault that may still pass then has all that time.
	TimeoutGiven bool
	// Minor is the minor version of Kubernetes, or 0 if it is unknown.
	Minor int

	firstSeen map[faultID]time.Time
}

// Judge returns the state of the release. It leaves out the names and the way back.
func (j *Judge) Judge(look Look) (State, error) {
	r := newRollout(look, j.Minor)
	if state := r.judge(); state.Reason != "" {
		return j.endIfLasting(state, look), nil
	}

	own, others, err := look.Ask(r.current)
	if err != nil {
		return State{}, err
	}
	state := judgeRoles(look.Now, own, unasked(others))
	if state.Verdict == Works && isUntried(own) {
		state.Untried = true
		state.Reason += "; the revision is untried, because none of its Pods has had the lock"
	}
	if state.Verdict == Works && len(r.lost) > 0 {
		state.Reason += fmt.Sprintf("; Pod %s does not count, because its machine is silent", r.lost[0].Name)
	}
	return state, nil
}
