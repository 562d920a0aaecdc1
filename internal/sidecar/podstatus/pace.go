package podstatus

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/podlease/podlease/internal/sidecar/apiserver"
)

const (
	// patchTimeout bounds one patch. It is as long as a candidate waits for its label at the end
	// of a term. After it, the publisher opens a new connection.
	patchTimeout = time.Second
	// slowPatchTimeout replaces patchTimeout after the API server has answered 504, or has accepted
	// the connection and not answered: then it works, but needs more time. It also bounds each
	// recheck, and each patch of the reason. With patchTimeout, those would fail and be repeated
	// for as long as the API server is slow.
	slowPatchTimeout = 4 * time.Second
)

// The publisher doubles its wait after each failure, from firstRetry to one of these limits.
const (
	firstRetry = 100 * time.Millisecond
	// maxRetry applies while the API server is unavailable, so that labels are correct within
	// 2 s of its return.
	maxRetry = time.Second
	// maxUnauthorized applies until the kubelet has renewed the token.
	maxUnauthorized = 5 * time.Second
	// maxRefused applies when the API server refuses the patch, because then a person must
	// change something.
	maxRefused = 30 * time.Second
)

// recheckAfter says when the publisher repeats a confirmed patch if earlier patches got no reply.
// An API server that was frozen may apply those late, after the confirmed one.
var recheckAfter = [...]time.Duration{250 * time.Millisecond, time.Second, 4 * time.Second}

// pace decides when the next patch is due.
type pace struct {
	failures    int   // consecutive failures with the same code
	code        int   // see statusCode
	failedState state // the state that the last failed patch had
	notBefore   time.Time
	retryAfter  bool // notBefore applies to every state, because the API server asked for it
	rechecks    int  // the number of entries of recheckAfter that remain
	recheck     bool // a recheck is due at notBefore
}

// due returns how long to wait before the next patch, and false if there is nothing to patch.
func (p *pace) due(want state, agrees bool) (time.Duration, bool) {
	wait := time.Until(p.notBefore)
	switch {
	case agrees && !p.recheck:
		return 0, false
	case agrees, p.failures > 0 && (p.retryAfter || want == p.failedState):
		return wait, true
	}
	return 0, true
}

func (p *pace) succeeded() {
	p.failures, p.retryAfter, p.recheck = 0, false, p.rechecks > 0
	if p.recheck {
		p.notBefore = time.Now().Add(recheckAfter[len(recheckAfter)-p.rechecks])
		p.rechecks--
	}
}

func (p *pace) failed(want state, err error) {
	if mayBeApplied(err) {
		p.rechecks = len(recheckAfter)
	}
	// An API server that has just started refuses every client until it has loaded the access
	// rules. So the first refusal after another kind of failure is retried soon.
	if code := statusCode(err); code != p.code {
		p.failures, p.code = 0, code
	}
	wait := min(longestWait(err), firstRetry<<min(p.failures, 20))
	wait = wait/2 + rand.N(wait/2+1)
	refusal := apiserver.Refused(err)
	p.retryAfter = refusal != nil && refusal.RetryAfter > 0
	if p.retryAfter {
		wait += min(refusal.RetryAfter, maxRefused)
	}
	p.failures++
	p.failedState, p.notBefore = want, time.Now().Add(wait)
}

func longestWait(err error) time.Duration {
	switch code := statusCode(err); {
	case code == 0, code >= 500, code == http.StatusConflict, code == http.StatusTooManyRequests:
		return maxRetry
	case code == http.StatusUnauthorized:
		return maxUnauthorized
	}
	return maxRefused
}

// isGone reports whether the API server has no such Pod, or has another Pod of that name. A 404
// from a proxy has no reason, and does not count.
func isGone(err error) bool {
	r := apiserver.Refused(err)
	return r != nil && (r.Code == http.StatusNotFound && r.Reason == "NotFound" || isOtherUID(r))
}

// mayBeApplied reports whether the API server may have applied a failed patch, or may still do so.
func mayBeApplied(err error) bool {
	code := statusCode(err)
	return code == 0 || code >= 500
}

// statusCode returns the HTTP status of a reply, or 0 without a reply.
func statusCode(err error) int {
	if r := apiserver.Refused(err); r != nil {
		return r.Code
	}
	return 0
}

// isOtherUID reports whether the patch had another uid than the Pod. The API server then answers
// that the field is immutable.
func isOtherUID(r *apiserver.StatusError) bool {
	return r.Code == http.StatusUnprocessableEntity && slices.Contains(r.Fields, "metadata.uid")
}
