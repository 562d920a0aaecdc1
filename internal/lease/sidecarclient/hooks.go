package sidecarclient

import (
	"fmt"
	"net/http"
	"slices"
)

// The headers with the state of each hook of the app, such as "running 0" or "ended 3". The guard sends
// them with each request for a permit, and with the end of its command.
const (
	postStartHeader = "Podlease-Post-Start"
	preStopHeader   = "Podlease-Pre-Stop"
)

// HookState says how far a hook has come in one start of the command. It only grows.
type HookState uint8

// The values of HookState.
const (
	NoHook      HookState = iota // the app has no such hook, or the sender does not know
	HookPending                  // it has not begun
	HookRunning
	HookCut   // it has no result, because the command or its term has ended first
	HookEnded // it has exited with Hook.Code
)

func hookStates() []string { return []string{"", "pending", "running", "cut", "ended"} }

// Hook is one hook of one start.
type Hook struct {
	State HookState
	Code  int32
}

// Open reports whether the hook runs, or may still begin.
func (h Hook) Open() bool { return h.State == HookPending || h.State == HookRunning }

// Failed reports whether the hook has exited with an error.
func (h Hook) Failed() bool { return h.State == HookEnded && h.Code != 0 }

// Succeeded reports whether the hook has exited with 0.
func (h Hook) Succeeded() bool { return h.State == HookEnded && h.Code == 0 }

// Hooks are the app's hooks in one start of its command (rule 30 of docs/rules.md).
type Hooks struct{ PostStart, PreStop Hook }

func (h Hooks) write(header http.Header) {
	for name, hook := range map[string]Hook{postStartHeader: h.PostStart, preStopHeader: h.PreStop} {
		if hook.State != NoHook {
			header.Set(name, fmt.Sprint(hookStates()[hook.State], " ", hook.Code))
		}
	}
}

// ReadHooks returns the hooks in a request of the guard. A state that it does not know counts as NoHook.
func ReadHooks(header http.Header) Hooks {
	return Hooks{PostStart: readHook(header.Get(postStartHeader)), PreStop: readHook(header.Get(preStopHeader))}
}

func readHook(text string) (h Hook) {
	var state string
	if _, err := fmt.Sscan(text, &state, &h.Code); err != nil {
		return Hook{}
	}
	h.State = HookState(max(slices.Index(hookStates(), state), 0)) //nolint:gosec // the list is short
	return h
}

// HookName names a hook of the app, as Kubernetes does.
type HookName string

// The values of HookName.
const (
	PostStart HookName = "postStart"
	PreStop   HookName = "preStop"
)
