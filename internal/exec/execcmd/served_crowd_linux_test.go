package execcmd

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/podlease/podlease/internal/pod/probe"
)

func TestHealthChecksDoNotCloseTheKubeletsWaitingRequest(t *testing.T) {
	checking, end := make(chan struct{}), make(chan struct{})
	address := served(t, askingApp(t, func(http.ResponseWriter, *http.Request) {
		close(checking)
		<-end
	}, probe.Liveness))
	kubelet, err := dialFrom(t, "127.0.0.1", address, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(kubelet, "GET / HTTP/1.0\r\n%s: liveness\r\n\r\n", probe.KindHeader)
	<-checking

	for n := range 2 * probeConnections { // each load balancer has its own address
		if _, err := dialFrom(t, fmt.Sprint("127.0.1.", 1+n), address, time.Minute); err != nil {
			t.Error(err)
		}
	}
	askGuard(t, address, "unknown") // the guard has accepted all earlier connections
	close(end)

	var status int
	if _, err := fmt.Fscanf(kubelet, "HTTP/1.1 %d", &status); status != http.StatusOK {
		t.Errorf("the kubelet gets the status %d, want 200: %v", status, err)
	}
}
