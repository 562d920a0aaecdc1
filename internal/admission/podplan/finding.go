package podplan

import "fmt"

// Finding is a setting that podlease accepts, but that may not do what the user wants. The webhook
// warns about it at apply, and adopt and doctor report it.
type Finding struct {
	Kind FindingKind
	// Remedy is empty if Problem includes it.
	Problem, Remedy string
}

// FindingKind names the check that made a finding.
type FindingKind string

// The kinds of findings.
const (
	MisplacedSetting FindingKind = "misplaced-setting"
	SelectorHasRole  FindingKind = "selector-has-role"
	GuessedApp       FindingKind = "guessed-app"
	UnstableLock     FindingKind = "unstable-lock"
	ReachesStandbys  FindingKind = "service-reaches-standbys"
	WaitTimesOut     FindingKind = "wait-times-out"
	TrialGap         FindingKind = "trial-gap"
	LongStop         FindingKind = "stop-exceeds-deadline"
	SidecarCounts    FindingKind = "autoscaler-counts-sidecar"
	MeshRedirect     FindingKind = "mesh-redirect"
	UpdateStalls     FindingKind = "update-stalls"
	LeaseNotObeyed   FindingKind = "lease-not-obeyed"
	PartInStandby    FindingKind = "part-in-standby"
	CapabilitiesLost FindingKind = "capabilities-lost"
	RunLost          FindingKind = "run-lost"
	ReadinessIgnored FindingKind = "load-balancer-ignores-readiness"
	RunNeverEnds     FindingKind = "run-never-ends"
	CanaryTakesAll   FindingKind = "canary-takes-all"
	SizeRefused      FindingKind = "limit-range-refuses-pods"
	QuotaTooSmall    FindingKind = "quota-too-small"
	OtherWarning     FindingKind = "workload-warning"

	StandbyMissing  FindingKind = "standby-missing"
	StandbysRemoved FindingKind = "standbys-removed"
	StandbysUnused  FindingKind = "standbys-unused"
	OldPodsScaled   FindingKind = "old-pods-scaled"

	BypassesForwarder FindingKind = "service-bypasses-forwarder"
	ForwarderGap      FindingKind = "forwarder-gap"
	PortNotForwarded  FindingKind = "port-not-forwarded"
	MeshClearText     FindingKind = "mesh-clear-text"
	HealthCheckLost   FindingKind = "load-balancer-health-check"
	WaitsForProbe     FindingKind = "forwarder-waits-for-probe"
	ForwarderPorts    FindingKind = "forwarder-ports"
	MetricsForwarded  FindingKind = "metrics-forwarded"
	ClientPortClosed  FindingKind = "client-port-closed"
	PolicyOmitsPort   FindingKind = "policy-omits-port"
)

func (f Finding) String() string {
	if f.Remedy == "" {
		return f.Problem
	}
	return f.Problem + ": " + f.Remedy
}

// Found returns a list with one finding.
func Found(kind FindingKind, remedy, format string, args ...any) []Finding {
	return []Finding{{Kind: kind, Problem: fmt.Sprintf(format, args...), Remedy: remedy}}
}

// Texts returns findings as warnings.
func Texts(findings []Finding) []string {
	var out []string
	for _, f := range findings {
		out = append(out, f.String())
	}
	return out
}
