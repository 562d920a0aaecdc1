package podsettings

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// Mode is a value of podlease.io/mode. It is only a list of defaults for other annotations.
type Mode struct {
	Name string
	// Wish says what the user wants, for people.
	Wish string

	defaults map[string]string
}

// appPorts stands for the ports that the caller of [ModeDefaults] has found.
const appPorts = "PORTS"

var modes = []Mode{
	{annotations.ModeWorker, "the app runs in one Pod at a time", map[string]string{
		annotations.OnLoss: annotations.OnLossExec,
	}},
	{annotations.ModeServer, "the app runs in one Pod at a time, and all clients reach it", map[string]string{
		annotations.OnLoss: annotations.OnLossExec, annotations.Forward: appPorts,
	}},
	{annotations.ModeAsk, "all replicas serve, and the app asks before its one task", map[string]string{
		annotations.Readiness: annotations.None, annotations.OnIneligible: annotations.OnIneligibleWait,
	}},
	{annotations.ModeCron, "each scheduled run succeeds once", map[string]string{
		annotations.OnLoss: annotations.OnLossExec, annotations.RunID: annotations.RunIDSchedule,
	}},
}

// Modes returns all modes in the order of the documentation.
func Modes() []Mode { return slices.Clone(modes) }

func modeNames() (names []string) {
	for _, m := range modes {
		names = append(names, m.Name)
	}
	return names
}

// ModeDefaults returns the defaults of the mode in a Pod's annotations, by key. It returns none
// without a valid mode. ports are the names of the app's ports that clients use.
func ModeDefaults(given map[string]string, ports ...string) map[string]string {
	n := slices.IndexFunc(modes, func(m Mode) bool { return m.Name == given[annotations.Mode] })
	if n < 0 {
		return nil
	}
	defaults := maps.Clone(modes[n].defaults)
	if defaults[annotations.Forward] == appPorts {
		defaults[annotations.Forward] = strings.Join(ports, ",")
	}
	return defaults
}

// IsSet reports whether a Pod's annotations set a key, by themselves or through their mode.
func IsSet(given map[string]string, key string) bool {
	_, byMode := ModeDefaults(given)[key]
	return byMode || given[key] != ""
}

// metricsWords mark the name of a port for metrics.
var metricsWords = []string{"prom", "prometheus", "exporter", "telemetry", "monitor", "monitoring"}

// endsInMetrics matches a name with a word such as metrics, httpmetrics, metrics2 or metricsport.
var endsInMetrics = regexp.MustCompile(`metrics?(port|https?)?\d*(-|$)`)

// Purpose is what the name of a port says about its users.
type Purpose int

// The purposes.
const (
	ForClients Purpose = iota
	// MaybeForMetrics is that of a name such as metricsservice, which may be an API with clients. The mode
	// server does not forward such a port, but a Service that leads there has clients.
	MaybeForMetrics
	// ForMetrics ports would show the active Pod's figures for all Pods, if the forwarder had them.
	ForMetrics
)

// PurposeOf is the only judge of the names of ports.
func PurposeOf(name string) Purpose {
	words := strings.Split(strings.ReplaceAll(name, "metric", ""), "-")
	hasWord := slices.ContainsFunc(words, func(word string) bool { return slices.Contains(metricsWords, word) })
	switch {
	case hasWord || endsInMetrics.MatchString(name):
		return ForMetrics
	case strings.Contains(name, "metric"):
		return MaybeForMetrics
	}
	return ForClients
}
