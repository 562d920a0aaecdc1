package settings

import (
	"time"

	"github.com/podlease/podlease/internal/lease/naming"
)

// Run names one run of scheduled work, which must succeed only once.
type Run struct {
	ID      string
	KeepFor time.Duration
}

const (
	keepForAllowed = "a duration from 1s to 8760h, such as 24h or 7d"
	maxKeepFor     = 365 * 24 * time.Hour
)

// AddFlags adds the run's flags to f.
func (r *Run) AddFlags(f *Flags) {
	f.String(&r.ID, "", Flag{Name: "run-id",
		Usage: "the name of this run of scheduled work, such as its scheduled time; " +
			"a run that has succeeded once does not begin again",
		Default: "none: the work may run any number of times", Allowed: naming.RunIDAllowed})
	f.Duration(&r.KeepFor, 24*time.Hour, Flag{Name: "keep-for",
		Usage: "how long the Redis nodes remember that the run of --run-id has succeeded", Allowed: keepForAllowed})
}

// Complete checks the values.
func (r *Run) Complete(f *Flags) error {
	switch {
	case f.Given("run-id") && !naming.ValidRunID(r.ID):
		return f.Reject("run-id", r.ID, naming.RunIDAllowed)
	case r.KeepFor < time.Second || r.KeepFor > maxKeepFor:
		return f.Reject("keep-for", r.KeepFor.String(), keepForAllowed)
	case f.Given("keep-for") && r.ID == "":
		return f.Reject("keep-for", r.KeepFor.String(), "it only together with --run-id")
	}
	return nil
}
