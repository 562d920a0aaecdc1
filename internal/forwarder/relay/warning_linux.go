package relay

import "time"

// warnInterval keeps clients from flooding the log.
const warnInterval = 10 * time.Second

// warning is a reason why a client was not served.
type warning uint8

const (
	notAccepted warning = iota
	overLimit
	notWatched
	abandoned
	waitedTooLong
	stalled
	warnings
)

var warningMessages = [warnings]string{
	notAccepted:   "connection not accepted: the forwarder tries again",
	overLimit:     "connection refused",
	notWatched:    "connection refused",
	abandoned:     "a client or a standby has stopped waiting",
	waitedTooLong: "connection reset after podlease.io/forward-wait (--max-wait)",
	stalled:       "connection reset",
}

func (r *Relay) warn(w warning, p *port, err error) {
	if r.now >= r.warnAt[w] {
		r.warnAt[w] = r.now + warnInterval
		r.log.Error(err, warningMessages[w], "port", p.Name, "ip", r.decision.Route.IP, "peerPort", p.Peer, "appPort", p.App)
	}
}
