package relay

import (
	"testing"
	"time"

	"github.com/podlease/podlease/internal/forwarder/protocol"
	"github.com/podlease/podlease/internal/forwarder/routing"
)

func TestOnlyAYoungRequestDelaysTheStopSignal(t *testing.T) {
	const sleep = 10 * time.Second
	request := exchange{clientSentLast: true, begunByClient: true}
	for name, tc := range map[string]struct {
		age      time.Duration
		exchange exchange
		want     bool
	}{
		"a young request":                {sleep - time.Second, request, true},
		"a client that has not spoken":   {time.Second, exchange{}, true},
		"a request that has its reply":   {time.Second, exchange{begunByClient: true, replied: 500}, false},
		"a stream that the app sends":    {time.Second, exchange{replied: 500}, false},
		"a request on an old connection": {sleep + time.Second, request, false},
	} {
		p := &port{}
		r := &Relay{ports: []*port{p}, order: protocol.Order{PreStopSleep: sleep}}
		c := &connection{port: p, route: routing.Route{Target: routing.App}, exchange: tc.exchange}
		c.client, _ = tcpStream(t)
		c.server, _ = tcpStream(t)
		r.enter(c, open)

		r.now = tc.age
		if got := r.youngRequest(); got != tc.want {
			t.Errorf("%s: the signal waits: %t, want %t", name, got, tc.want)
		}
	}
}
