package probe

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// checkGRPC calls the standard health service of gRPC servers (grpc.health.v1.Health/Check).
//
// It does not use the gRPC library, which would make this program half as large again. Each Pod has
// a copy of the program, and each probe starts it. The request has only one string, and the
// response only one number.
func (t Target) checkGRPC(ctx context.Context) error {
	address := t.url.Host
	service := strings.TrimPrefix(t.url.Path, "/")
	transport, scheme := t.transport()
	defer transport.CloseIdleConnections()

	resp, err := callGRPC(ctx, transport, scheme+"://"+address, service)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	message, err := io.ReadAll(io.LimitReader(resp.Body, maxBody)) // the trailers follow the body
	if err != nil {
		return fmt.Errorf("read the response of %s: %w", address, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answered %s: it is not a gRPC server", address, resp.Status)
	}
	if code := grpcHeader(resp, "Grpc-Status"); code != "0" {
		return fmt.Errorf("%s answered with gRPC code %q for service %q: %s",
			address, code, service, grpcHeader(resp, "Grpc-Message"))
	}

	status, err := parseHealth(message)
	if err != nil {
		return fmt.Errorf("response of %s: %w", address, err)
	}
	if status != serving {
		return fmt.Errorf("%s: service %q is not serving (status %d)", address, service, status)
	}
	return nil
}

func callGRPC(ctx context.Context, transport *http.Transport, server, service string) (*http.Response, error) {
	url := server + "/grpc.health.v1.Health/Check"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(healthRequest(service)))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("Te", "trailers")
	req.Header.Set("User-Agent", userAgent)
	return transport.RoundTrip(req)
}

// grpcHeader returns a value from the trailer. A call that failed at once has it in the header.
func grpcHeader(resp *http.Response, name string) string {
	if value := resp.Trailer.Get(name); value != "" {
		return value
	}
	return resp.Header.Get(name)
}

// serving is HealthCheckResponse.ServingStatus.SERVING.
const serving = 1

// Wire format of protocol buffers: the number of the messages' first field, and the type of its
// value.
const (
	fieldString = 1<<3 | 2
	fieldEnum   = 1 << 3
	frameHeader = 5 // one byte for compression, four for the length
)

// healthRequest returns HealthCheckRequest{service} in a frame.
func healthRequest(service string) []byte {
	var message []byte
	if service != "" {
		message = binary.AppendUvarint([]byte{fieldString}, uint64(len(service)))
		message = append(message, service...)
	}
	frame := make([]byte, frameHeader, frameHeader+len(message))
	binary.BigEndian.PutUint32(frame[1:], uint32(len(message))) //nolint:gosec // a command's argument is short
	return append(frame, message...)
}

var errNotHealth = errors.New("the response does not come from a gRPC health service")

// parseHealth reads HealthCheckResponse{status} from its frame. A status of 0 is an empty message.
func parseHealth(frame []byte) (status uint64, err error) {
	if len(frame) < frameHeader || frame[0] != 0 || int(binary.BigEndian.Uint32(frame[1:])) != len(frame)-frameHeader {
		return 0, errNotHealth
	}
	message := frame[frameHeader:]
	if len(message) == 0 {
		return 0, nil
	}
	status, n := binary.Uvarint(message[1:])
	if message[0] != fieldEnum || n <= 0 {
		return 0, errNotHealth
	}
	return status, nil
}
