package succession

import "time"

const (
	// usualStart is how long the other containers of a new Pod may be unready before the forwarder
	// leaves the ports to them.
	usualStart = 15 * time.Second
	// headStart is how long a container that has failed again gets to listen first. It doubles with each
	// further failure, up to maxHeadStart.
	headStart, maxHeadStart = 5 * time.Second, 160 * time.Second
	// forgetAfter is how long all containers must be ready until their failures no longer count.
	forgetAfter = 10 * time.Minute
)

// otherContainers decides when the forwarder leaves the app's ports to the Pod's other containers
// (rule 27 of docs/architecture.md). A manifest may list a port on the app although a proxy beside it
// listens there, and that proxy fails for as long as the forwarder has the port.
//
// While a container is unready, no client needs the ports, because Services send none to the Pod.
// During the head start that follows, the Pod refuses clients. So the usual start of a Pod gets no
// head start.
type otherContainers struct {
	unready bool
	since   time.Duration // the last change of unready
	failed  bool          // a container has been unready before
	wait    time.Duration // the head start after the last failure
}

func (o *otherContainers) mayNeedPorts(now time.Duration, unready bool) bool {
	switch {
	case unready == o.unready:
	case !unready:
		o.unready, o.since, o.failed = false, now, true
	case o.failed && now < o.since+forgetAfter:
		o.unready, o.since, o.wait = true, now, min(max(2*o.wait, headStart), maxHeadStart)
	default:
		*o = otherContainers{unready: true, since: now}
	}
	if unready {
		return o.wait > 0 || now >= o.since+usualStart
	}
	return now < o.since+o.wait
}
