package podsim_test

import "slices"

// theme says which faults a scene has. Most overlaps need two or three kinds at once, which is rare
// among all kinds. So a mixed scene draws half of them, and each other theme aims at one rule.
type theme string

const (
	mixed         theme = "mixed"
	stalls        theme = "stalls" // only short stalls of the app's container, as at a CPU limit
	frozenGuards  theme = "frozen-guards"
	frozenKeepers theme = "frozen-keepers"
	deletions     theme = "deletions"
	starts        theme = "starts"
	connections   theme = "connections"
	hiccups       theme = "hiccups" // only step-downs, and single requests that fail or are late
	crashes       theme = "crashes"
	hangs         theme = "hangs"     // processes outlive SIGKILL
	orphans       theme = "orphans"   // they do so after their command has exited
	losses        theme = "losses"    // the lease is lost while its keys still last
	notices       theme = "notices"   // the app has hooks, and nothing breaks
	sickApps      theme = "sick-apps" // only step-downs of an app that fails or is unready
	probes        theme = "probes"    // the kubelet calls the preStop hook, after a failed liveness probe
)

func (w *world) drawTheme() theme {
	if !w.mode.hasExec() {
		return pick(w, mixed, mixed, connections, crashes)
	}
	return pick(w, mixed, mixed, mixed, mixed, mixed, mixed, stalls, frozenGuards, frozenKeepers,
		deletions, starts, connections, hiccups, hangs, orphans, notices, probes)
}

// faultsOfTheme includes resume, or a pause would end the scene early. Without it, each rest after a
// step-down has to end by itself.
func (w *world) faultsOfTheme() []fault {
	names := map[theme][]string{
		frozenGuards:  {"step down", "podlease exec freezes for long"},
		frozenKeepers: {"cut off from the nodes", "the keeper freezes for long"},
		deletions:     {"the Pod is deleted", "retire", "a signal", "the lease ends early", "step down"},
		hiccups:       {"step down", "a hiccup", "a hiccup at a step-down"},
		crashes:       {"step down", "the sidecar crashes", "a process is killed"},
		starts:        {"a trap in the next holder"},
		hangs:         {"step down", "drain", "an operator ends the wait for a hung process", "the sidecar crashes"},
		notices:       {"step down", "step down on a failure", "pause", "a liveness probe fails"},
		sickApps:      {"step down on a failure"},
		probes:        {"a liveness probe fails"},
		orphans:       {"the command exits"},
		losses:        {"the lease ends early", "podlease exec freezes for long"},
		connections: {
			"step down", "connections are closed", "connections are refused", "the role moves to and fro",
		},
	}[w.theme]
	return slices.DeleteFunc(faults(), func(f fault) bool {
		resumes := f.name == "resume" && w.theme != hiccups
		return !resumes && !slices.Contains(names, f.name) && (w.theme != mixed || w.chance(50))
	})
}
