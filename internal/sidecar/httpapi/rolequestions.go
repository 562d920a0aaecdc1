package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/podlease/podlease/internal/lease/sidecarclient"
)

// rolePaths are the read-only endpoints from which an app learns its role.
var rolePaths = []string{"/", "/leader", "/active", "/standby", "/v1/leadership", "/elector", "/elector/"}

// NoteQuestions makes /readyz report whether an app has used next to follow its role. Call it
// before h serves requests.
func (h *ReadOnly) NoteQuestions(next http.Handler) http.Handler {
	if h.asked == nil {
		h.asked = new(atomic.Bool)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.asked.Load() && isQuestion(r) {
			h.asked.Store(true)
		}
		next.ServeHTTP(w, r)
	})
}

func (h *ReadOnly) wasAsked() *bool {
	if h.asked == nil {
		return nil
	}
	return new(h.asked.Load())
}

// isQuestion reports whether a request shows that the app follows its role. It is false for the
// kubelet's probes, for the Pod's hook, and for requests through the API server's proxy, which
// every version of the tool uses.
func isQuestion(r *http.Request) bool {
	aboutRole := slices.Contains(rolePaths, r.URL.Path) || slices.Contains(controlPaths, r.URL.Path)
	fromKubelet := strings.HasPrefix(r.UserAgent(), "kube-probe/")
	fromHook := r.Header.Get(sidecarclient.HookHeader) != ""
	fromProxy := r.Header.Get("X-Forwarded-Uri") != ""
	fromOthers := fromKubelet || fromHook || fromProxy
	return aboutRole && !fromOthers
}
