package relay

import "time"

const (
	// exchangeGap is the least silence between two exchanges.
	exchangeGap = 100 * time.Millisecond
	// receiptSize is enough for a window update and a ping of HTTP/2 in TLS records.
	receiptSize = 80
)

// exchange describes the last bytes that have passed a connection without a pause. It lets the relay
// guess whether a request is under way, without knowing the protocol.
type exchange struct {
	asked   bool          // the client has spoken last
	askedAt time.Duration // when it last spoke
	begun   bool          // by the client
	replied uint64        // bytes of the app
}

// record notes bytes that have just passed. silence is the time since the last ones.
func (e *exchange) record(now, silence time.Duration, up, down uint64) {
	if silence >= exchangeGap {
		e.begun, e.replied = up > 0, 0
	}
	e.replied += down
	if e.asked = up > 0; e.asked {
		e.askedAt = now
	}
}

// mayBeReceipt reports whether the app has at once sent so little that its answer may still follow.
func (e *exchange) mayBeReceipt() bool { return e.begun && e.replied <= receiptSize }
