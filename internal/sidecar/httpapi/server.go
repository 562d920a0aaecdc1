package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/podlease/podlease/internal/base/connlimit"
)

const (
	headerTimeout = 5 * time.Second
	idleTimeout   = 10 * time.Second
	// shutdownTimeout bounds how long open requests may take after the server was stopped.
	shutdownTimeout = time.Second
	// These limits keep requests cheap, because a client that makes many costly ones uses
	// up the CPU with which the sidecar renews the lease. The server of Go allows 4 KiB more headers.
	maxHeaderBytes = 1
	maxURI         = 1000
	maxBody        = 64 << 10
	// maxConnections limits the open connections from loopback, and those from other addresses.
	// With both limits reached, a sidecar uses about 10 MiB more memory than without any.
	maxConnections = 256
)

// Serve serves requests on ln until ctx ends. Then it ends event streams and waiting requests,
// gives other requests one second to finish, and returns nil.
func Serve(ctx context.Context, ln net.Listener, handler http.Handler) error {
	requests, endRequests := context.WithCancel(context.WithoutCancel(ctx))
	defer endRequests()
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: headerTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return requests },
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(connlimit.New(ln, maxConnections)) }()
	select {
	case err := <-failed:
		return fmt.Errorf("serve HTTP on %v: %w", ln.Addr(), err)
	case <-ctx.Done():
	}
	endRequests()
	return shutdown(server)
}

func shutdown(server *http.Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	err := server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return server.Close()
	}
	return err
}
