package podsettings

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
)

// Settings of on-loss: restart. The kubelet needs up to 3 s to kill all containers, so the stop
// budget must be longer.
const (
	restartTTL           = 15 * time.Second
	restartStopBudget    = 4 * time.Second
	restartMinStopBudget = 3500 * time.Millisecond
)

func keyOf(s timing.Setting) string { return annotations.Prefix + string(s) }

// times returns the times that the sidecar gets as flags.
func (p *parser) times() timing.Given {
	given := timing.Given{}
	for _, s := range []timing.Setting{timing.TTL, timing.RenewInterval, timing.StopBudget, timing.NodeTimeout} {
		if d, err := time.ParseDuration(p.values[keyOf(s)]); err == nil {
			given[s] = d
		}
	}
	if p.inst.Quarantine != nil {
		given[timing.Quarantine] = *p.inst.Quarantine
	}
	return given
}

// podSets reports whether the Pod itself sets a time. Only the chart sets the quarantine.
func (p *parser) podSets(s timing.Setting) bool { return s != timing.Quarantine && p.given(keyOf(s)) }

// applyRestartDefaults raises the defaults, because the kubelet needs time for the restart. It does
// not change the Pod's own values.
func (p *parser) applyRestartDefaults() {
	for s, least := range (timing.Given{timing.TTL: restartTTL, timing.StopBudget: restartStopBudget}) {
		if !p.podSets(s) && p.times()[s] < least {
			p.values[keyOf(s)] = least.String()
		}
	}
}

// checkTiming applies the checks of the sidecar, and the one for on-loss: restart.
func (p *parser) checkTiming(s *Set) {
	if v := p.times().Check(); v != nil {
		p.refuseTime(s.Timing, v.Cause(p.podSets), "want "+v.Want(timeName))
	}
	if s.OnLoss == annotations.OnLossRestart && s.Timing.StopBudget < restartMinStopBudget {
		p.refuseTime(s.Timing, timing.StopBudget, fmt.Sprintf(
			"must be at least %v with %s: %q, because the kubelet needs up to 3s to end all containers",
			restartMinStopBudget, annotations.OnLoss, annotations.OnLossRestart))
	}
}

func timeName(s timing.Setting) string {
	if s == timing.Quarantine {
		return "the chart's sidecar.quarantine"
	}
	return string(s)
}

func (p *parser) refuseTime(t timing.Times, s timing.Setting, message string) {
	if s == timing.Quarantine { // the Pod can only shorten its TTL
		s = timing.TTL
	}
	value, own := p.Annotations[keyOf(s)]
	if !own {
		value = t.Of(s).String()
		message += "; this value is a default: set the annotation, or correct the chart"
	}
	p.errs = append(p.errs, field.Invalid(p.at(keyOf(s)), value, message))
}
