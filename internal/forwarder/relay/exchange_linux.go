package relay

import "time"

const (
	// exchangeGap is the least silence between two exchanges.
	exchangeGap = 100 * time.Millisecond
	// receiptSize is the size of the largest receipt: a short message that only confirms a request.
	// It is enough for a window update and a ping of HTTP/2 in TLS records.
	receiptSize = 80
	// shutdownIdle is how long a connection may be idle after shutdownTime.
	shutdownIdle = time.Second
	// receiptIdle is how long the answer may follow a receipt.
	receiptIdle = 10 * time.Second
)

// exchange describes the last bytes that have passed a connection without a pause. It lets the relay
// guess whether a request is under way, without knowing the protocol.
type exchange struct {
	clientSentLast bool   // the client has sent the last bytes
	begunByClient  bool   // the client has begun the exchange
	replied        uint64 // how many bytes the app has sent in it

	// pause is the silence before the last exchange that the client began, and pauseEnd is its end.
	// A stream of the app sets both to zero.
	pause, pauseEnd time.Duration
}

// record notes bytes that have just passed. silence is the time since the last ones.
func (e *exchange) record(now, silence time.Duration, up, down uint64) {
	paused := silence >= exchangeGap
	switch {
	case paused && up > 0:
		e.pause = silence
		e.pauseEnd = now
	case paused && !e.begunByClient: // the app sends more without a request
		e.pause = 0
		e.pauseEnd = 0
	}
	if paused || up > receiptSize { // a first request follows the handshake without a pause
		e.begunByClient = up > 0
		e.replied = 0
	}
	e.clientSentLast = up > 0
	e.replied += down
}

// unanswered reports whether the client may wait for an answer after this silence: it has sent the
// last bytes, or the app may only have confirmed the request.
func (e *exchange) unanswered(silence time.Duration) bool {
	onlyReceipt := e.begunByClient && e.replied <= receiptSize
	return e.clientSentLast || (onlyReceipt && silence < receiptIdle)
}

// shutdownLimit returns how long the connection may be idle in a relay that has stopped listening.
func (e *exchange) shutdownLimit(stoppedAt time.Duration) time.Duration {
	if e.pauseEnd > stoppedAt { // this client would keep its connection until SIGKILL cuts a request
		return min(shutdownIdle, e.pause/2)
	}
	return shutdownIdle
}
