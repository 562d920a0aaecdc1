package routing

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// Forwarders of different versions talk to each other during a rollout, so these lines must not
// change. Each has GreetingSize bytes. A standby's forwarder asks, and the active Pod's forwarder
// answers.
const (
	GreetingSize = 50
	// Full is the answer of a forwarder that has reached its limit of connections.
	Full = "podlease/1 limit 00000000000000000000000000000000\n"
	// Unready is the answer of a forwarder whose app wants no new client.
	Unready = "podlease/1 avoid 00000000000000000000000000000000\n"
	// CheckPrefix begins each Greeting.Check.
	CheckPrefix = "podlease/1 check "
	// NotYet answers a check if no app is known to accept connections at the port.
	NotYet = "podlease/1 later 00000000000000000000000000000000\n"
)

// Greeting is what two forwarders exchange before the first byte of the client. The standby sends
// Hello. The active Pod answers Ready when it has connected to its app.
type Greeting struct{ Hello, Ready string }

// NewGreeting returns the lines for one port in one term. Forwarders know a term by a secret name
// that the holder publishes only on the nodes, so the lines match no other lock, and a client cannot
// guess them. The hash keeps a writer of the address from choosing what a standby sends.
func NewGreeting(term, port string) Greeting {
	sum := sha256.Sum256([]byte(port + " " + term))
	return Greeting{
		Hello: fmt.Sprintf("podlease/1 hello %x\n", sum[:16]),
		Ready: fmt.Sprintf("podlease/1 ready %x\n", sum[:16]),
	}
}

// Hurry replaces Hello if the client has waited for StateMachine.HurryAfter.
func (g Greeting) Hurry() string { return strings.Replace(g.Hello, "hello", "hurry", 1) }

// Check asks whether the app accepts connections. No client follows, and the answer is Ready or NotYet.
func (g Greeting) Check() string { return strings.Replace(g.Hello, "hello", "check", 1) }
