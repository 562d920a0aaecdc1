// Package diagnosis has the result of podlease doctor, for an installation and for Redis nodes alone.
package diagnosis

import "slices"

// Verdict is the result of a check.
type Verdict string

// These are the verdicts, from good to bad. The table prints Fit as "ok", and Unfit as "error".
const (
	Fit     Verdict = "fit"
	Warning Verdict = "warning"
	Unfit   Verdict = "unfit"
)

// NotChecked is the verdict of a check that the user has no right to run. It is neither good nor
// bad.
const NotChecked Verdict = "not checked"

// Worse returns the worse of two verdicts. NotChecked and the empty verdict count as Fit.
func Worse(a, b Verdict) Verdict {
	order := []Verdict{Fit, Warning, Unfit}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// Check is one check with its result.
type Check struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	// Found describes the result, and Advice what to change.
	Found  string `json:"found"`
	Advice string `json:"advice,omitempty"`
	// Docs is the address of the section that explains the problem.
	Docs string `json:"docs,omitempty"`
}

// Node has the checks of one Redis node.
type Node struct {
	Node    string  `json:"node"`
	Verdict Verdict `json:"verdict"`
	Checks  []Check `json:"checks"`
	// Reachable says that the node has answered a candidate's first request.
	Reachable bool `json:"-"`
}

// Report has all checks, and the worst of their verdicts.
type Report struct {
	Verdict Verdict `json:"verdict"`
	Nodes   []Node  `json:"nodes"`
	// Set has the checks that concern no single Redis node.
	Set []Check `json:"set"`
}

// Add adds checks to Set.
func (r *Report) Add(checks ...Check) {
	for _, c := range checks {
		r.Set = append(r.Set, c)
		r.Verdict = Worse(r.Verdict, c.Verdict)
	}
}
