package timing

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Violation is a rule that some times break. Each caller words its own error, because users know
// the settings as flags, annotations or fields.
type Violation struct {
	// Settings are the settings of the rule. The most likely cause comes first.
	Settings []Setting
	// want has the settings' names in braces.
	want string
	// advice has changes with which the times break no rule. It may be empty.
	advice Given
}

func violation(want string, settings ...Setting) *Violation {
	return &Violation{Settings: settings, want: want}
}

// Cause returns the first setting of the rule that the user has set, or else the first one.
func (v *Violation) Cause(given func(Setting) bool) Setting {
	return v.Settings[max(slices.IndexFunc(v.Settings, given), 0)]
}

// Want completes "want …", and ends with values that work. The function name returns a setting's
// name as the user writes it.
func (v *Violation) Want(name func(Setting) string) string {
	text := v.want
	for _, s := range v.Settings {
		text = strings.ReplaceAll(text, "{"+string(s)+"}", name(s))
	}
	var values []string
	for _, s := range allSettings {
		if v.advice.Has(s) {
			values = append(values, name(s)+"="+v.advice[s].String())
		}
	}
	if len(values) > 0 {
		text += "; it works with " + strings.Join(values, " and ")
	}
	return text
}

// Field returns the setting's name in Go, such as RenewInterval.
func (s Setting) Field() string {
	return map[Setting]string{
		TTL: "TTL", RenewInterval: "RenewInterval", StopBudget: "StopBudget", NodeTimeout: "NodeTimeout",
		Quarantine: "Quarantine",
	}[s]
}

const stopBudgetRule = "a {stop-budget} from 0s to below {ttl}"

// Check returns the first rule that a user's times break, or nil.
func (g Given) Check() *Violation { return g.advise(g.violation()) }

// CheckAllowingUnsafe is [Given.Check] without two of its rules: it accepts a negative stop budget,
// and does not ask for an explicit quarantine beside a long TTL.
func (g Given) CheckAllowingUnsafe() *Violation { return g.advise(g.Times().Check()) }

func (g Given) advise(v *Violation) *Violation {
	if v != nil {
		v.advice = g.repair()
	}
	return v
}

func (g Given) violation() *Violation {
	switch {
	case g[TTL] > LongTTL && !g.Has(Quarantine):
		return violation(fmt.Sprintf("at most %v, unless you set {quarantine} to at least the longest {ttl}", LongTTL),
			TTL, Quarantine)
	case g[StopBudget] < 0:
		return violation(stopBudgetRule, StopBudget, TTL)
	}
	return g.Times().Check()
}

// Check returns the first rule of the lock that the times break, or nil. Unlike [Given.Check], it
// allows a negative stop budget, with which tests cause two holders.
func (t Times) Check() *Violation {
	switch {
	case t.TTL < MinTTL || t.TTL%time.Millisecond != 0:
		return violation(fmt.Sprintf("a duration of at least %v in whole milliseconds, such as %v", MinTTL, DefaultTTL), TTL)
	case t.RenewInterval <= 0:
		return violation("a duration above 0s", RenewInterval)
	case t.NodeTimeout < MinNodeTimeout || t.NodeTimeout > t.TTL/10:
		return violation(fmt.Sprintf("{node-timeout} (%v) to be at least %v and at most a tenth of {ttl} (%v)",
			t.NodeTimeout, MinNodeTimeout, t.TTL), NodeTimeout, TTL)
	case t.StopBudget >= t.TTL:
		return violation(stopBudgetRule, StopBudget, TTL)
	case t.Quarantine != 0 && t.Quarantine < t.TTL:
		return violation(fmt.Sprintf("{quarantine} (%v) to be at least {ttl} (%v), or 0s to turn it off",
			t.Quarantine, t.TTL), Quarantine, TTL)
	}
	return t.checkRenewals()
}

// checkRenewals checks that the holder has time for three renewals before it stops being active,
// so that one lost packet does not cost the lease. It divides, because a product could overflow.
func (t Times) checkRenewals() *Violation {
	available := t.active()
	if t.RenewInterval <= (available-t.NodeTimeout)/3 {
		return nil
	}
	return violation(fmt.Sprintf(
		"3 × {renew-interval} %v + {node-timeout} %v to fit into %v, which is 99%% of {ttl} %v less {stop-budget} %v",
		t.RenewInterval, t.NodeTimeout, available, t.TTL, t.StopBudget), RenewInterval, StopBudget, NodeTimeout, TTL)
}
