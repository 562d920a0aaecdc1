// Package cause lists why a term can end. Events, logs, a counter and podlease history carry these
// values, so they never change.
package cause

import "slices"

// Cause says why a term has ended. It is empty while the term lasts.
type Cause string

// The causes that a holder knows. The table below explains them.
const (
	Deletion        Cause = "deletion"
	Cordon          Cause = "cordon"
	Rollout         Cause = "rollout"
	StepDown        Cause = "step-down"
	Pause           Cause = "pause"
	Shutdown        Cause = "shutdown"
	RunDone         Cause = "run-done"
	AppExit         Cause = "app-exit"
	Signal          Cause = "signal"
	AppFailed       Cause = "app-failed"
	AppUnready      Cause = "app-unready"
	GivenUp         Cause = "given-up"
	ForwarderFailed Cause = "forwarder-failed"
	NoFencingToken  Cause = "no-fencing-token"
	RedisQuorum     Cause = "redis-quorum"
	Freeze          Cause = "freeze"
	SecondHolder    Cause = "second-holder"
)

// What others can tell about a term whose holder does not say: podlease exec, and a standby.
const (
	SidecarFailed Cause = "sidecar-failed"
	Released      Cause = "released"
	Expired       Cause = "expired"
	Unknown       Cause = "unknown"
)

type class uint8

const (
	neutral class = iota // nothing shows a plan or a failure
	planned
	failure // the holder has kept its lease until the release
	loss
)

type row struct {
	cause Cause
	class class
	text  string
}

var ofHolder = []row{
	{Deletion, planned, "the Pod was deleted"},
	{Cordon, planned, "the Pod's machine was cordoned"},
	{Rollout, planned, "a rollout moved the role to a new version"},
	{StepDown, planned, "a user or the app asked for a hand-over"},
	{Pause, planned, "the lock or the Pod was paused"},
	{Shutdown, planned, "the sidecar or the program was asked to exit"},
	{RunDone, planned, "the scheduled run succeeded"},
	{AppExit, neutral, "the app exited with code 0"},
	{Signal, neutral, "the app was asked to exit, as in a deletion or after a failed liveness probe"},
	{AppFailed, failure, "the app crashed, was killed, did not run, or failed its trial in a rollout"},
	{AppUnready, failure, "the app or another container failed its readiness probe"},
	{GivenUp, failure, "Kubernetes gave the Pod up: its machine was not Ready, or its object was gone"},
	{ForwarderFailed, failure, "the forwarder did not answer"},
	{NoFencingToken, failure, "no fencing token arrived in time"},
	{RedisQuorum, loss, "too few Redis nodes renewed the lease"},
	{Freeze, loss, "podlease was frozen, or got no CPU time"},
	{SecondHolder, loss, "another candidate held the lock at the same time"},
}

var ofOthers = []row{
	{SidecarFailed, loss, "the sidecar did not answer, or restarted"},
	{Released, neutral, "the holder released the lease, but its reason is lost: it may have been a failure"},
	{Expired, loss, "the holder stopped renewing: its machine or its sidecar died, froze or was cut off"},
	{Unknown, neutral, "no sidecar that answers saw why: it may have been a failure"},
}

// OfHolder returns the causes that a holder knows.
func OfHolder() (all []Cause) {
	for _, r := range ofHolder {
		all = append(all, r.cause)
	}
	return all
}

// row is zero for a cause of a later version.
func (c Cause) row() row {
	for _, rows := range [...][]row{ofHolder, ofOthers} {
		if i := slices.IndexFunc(rows, func(r row) bool { return r.cause == c }); i >= 0 {
			return rows[i]
		}
	}
	return row{}
}

// Text explains the cause to people.
func (c Cause) Text() string { return c.row().text }

// Planned reports whether a user or Kubernetes wanted the end.
func (c Cause) Planned() bool { return c.row().class == planned }

// Failed reports whether something has failed. Logs then have a warning.
func (c Cause) Failed() bool { return c.row().class >= failure }

// Lost reports whether the app had to stop because its lease was not certain any more.
func (c Cause) Lost() bool { return c.row().class == loss }
