package sidebyside_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// callers is the number of gRPC clients of slowCalls.
const callers = 7

// caller is a gRPC client with one connection.
type caller struct {
	*http.Transport
	busy sync.Mutex
}

// quickCalls is one client of grpc.yaml. Five calls are open at any time.
var quickCalls = &client{200 * time.Millisecond, 15 * time.Second, func(ctx context.Context, s *side) error {
	return s.callGRPC(ctx, s.callers[0].Transport, "/Clock/Sleep", []byte{1})
}}

// repeatedCalls is quickCalls with the retries that docs/recipes.md advises. Like gRPC's retry policy
// for UNAVAILABLE, it repeats a call whose connection has failed, but none that the app has refused.
var repeatedCalls = &client{quickCalls.interval, quickCalls.timeout, func(ctx context.Context, s *side) error {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		err := quickCalls.request(ctx, s)
		unavailable := err != nil && !errors.Is(err, errCallFailed) && ctx.Err() == nil
		if !unavailable || attempt == attempts {
			return err
		}
		s.pair.t.Logf("%s repeats a call: %v", s.name, err)
		time.Sleep(50 * time.Millisecond << attempt)
	}
}}

// errCallFailed means that the app has answered with another status than OK.
var errCallFailed = errors.New("the call has failed")

// slowCalls are clients that take turns. Each makes one call of 6 s at a time, and then pauses for 0.8 s.
var slowCalls = &client{6800 * time.Millisecond / callers, 20 * time.Second, func(ctx context.Context, s *side) error {
	c := &s.callers[s.calls.Add(1)%callers]
	if !c.busy.TryLock() { // a hand-over has delayed its last call
		another := s.newChannel()
		defer another.CloseIdleConnections()
		return s.callGRPC(ctx, another, "/Clock/Sleep", []byte{6})
	}
	defer c.busy.Unlock()
	return s.callGRPC(ctx, c.Transport, "/Clock/Sleep", []byte{6})
}}

var _ = add(
	row{
		name: "forward-grpc-delete", event: "deletion of a gRPC server with open calls of 6 s",
		manifest: "grpc.yaml", controlPatches: []string{sleepHook}, do: deleteHolder,
		client: slowCalls, bound: oneAfterAnother,
	},
	row{
		name: "forward-grpc-rollout", event: "rollout of that server; each client pauses for 0.8 s between calls",
		manifest: "grpc.yaml", controlPatches: []string{sleepHook}, do: restart,
		client: slowCalls, bound: oneAfterAnother,
	},
	row{
		name: "forward-grpc-without-pause", event: "the same with one client, which always has five open calls",
		manifest: "grpc.yaml", controlPatches: []string{sleepHook}, do: restart,
		client: quickCalls,
		bound: bound{
			// A cut costs up to six calls. The client's next connection can lead through the other old Pod.
			requests: 2 * 6, idle: 8 * time.Second,
			why: "each of the two old Pods can cut the connection once",
		},
	},
	row{
		name: "forward-grpc-without-pause-retries", event: "rollout under overlapping calls, with retries",
		manifest: "grpc.yaml", controlPatches: []string{sleepHook}, do: restart,
		client: repeatedCalls, bound: oneAfterAnother,
		keepalive: &http.HTTP2Config{SendPingTimeout: 5 * time.Minute, PingTimeout: 15 * time.Second},
	},
)

// newChannel returns a transport that keeps one HTTP/2 connection, as a gRPC client does.
func (s *side) newChannel() *http.Transport {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	frequentPings := &http.HTTP2Config{SendPingTimeout: 10 * time.Second, PingTimeout: 5 * time.Second}
	channel := &http.Transport{
		Protocols: &protocols,
		HTTP2:     cmp.Or(s.row.keepalive, frequentPings),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			return s.dial(ctx)
		},
	}
	s.pair.t.Cleanup(channel.CloseIdleConnections)
	return channel
}

// callGRPC sends a message of at most 255 bytes. It repeats only a call that GOAWAY has refused.
func (s *side) callGRPC(ctx context.Context, channel *http.Transport, method string, message []byte) error {
	frame := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.address+method, bytes.NewReader(frame))
	if err != nil {
		return err
	}
	call.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	answer, err := channel.RoundTrip(call)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return err
	}
	if answer.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("%w: %v %v", errCallFailed, answer.Header, answer.Trailer)
	}
	return nil
}
