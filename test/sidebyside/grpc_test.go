package sidebyside_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// grpcCalls is a client of grpc.yaml. Five calls are open at any time.
var grpcCalls = &client{200 * time.Millisecond, 15 * time.Second, func(ctx context.Context, s *side) error {
	return s.callGRPC(ctx, "/Clock/Sleep", nil)
}}

var _ = add(row{
	name: "forward-grpc-rollout", event: "rollout of a gRPC server with five open calls on one connection",
	manifest: "grpc.yaml", controlPatches: []string{sleepHook}, client: grpcCalls, do: restart,
	bound: bound{
		requests: 6, idle: 8 * time.Second,
		why: "a connection through an old standby ends with it, and new calls wait for the next command",
	},
})

// newChannel returns a transport that keeps one HTTP/2 connection, as a gRPC client does.
func (s *side) newChannel() *http.Transport {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	channel := &http.Transport{
		Protocols: &protocols, HTTP2: &http.HTTP2Config{SendPingTimeout: 10 * time.Second, PingTimeout: 5 * time.Second},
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
func (s *side) callGRPC(ctx context.Context, method string, message []byte) error {
	frame := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.address+method, bytes.NewReader(frame))
	if err != nil {
		return err
	}
	call.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	answer, err := s.channel.RoundTrip(call)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return err
	}
	if answer.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("the call has failed: %v %v", answer.Header, answer.Trailer)
	}
	return nil
}
