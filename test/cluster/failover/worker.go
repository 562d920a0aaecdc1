package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// kind says how a worker knows that it may work.
type kind string

const (
	alone   kind = "alone" // it always works
	elector kind = "elector"
	sidecar kind = "sidecar"
	busy    kind = "busy" // it only uses the CPU
)

// pace is the time between two pieces of work. A piece of work is a datagram to the journal.
const pace = 50 * time.Millisecond

func work(ctx context.Context, k kind) error {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", os.Getenv("JOURNAL"))
	if err != nil {
		return err
	}
	// during works in each turn for which term names a term.
	during := func(ctx context.Context, term func() string) {
		for ; ctx.Err() == nil; sleep(ctx, pace) {
			if t := term(); t != "" {
				_, _ = fmt.Fprintln(conn, os.Getenv("WORKLOAD"), os.Getenv("NODE"), os.Getenv("POD"), t)
			}
		}
	}
	oneTerm := func(ctx context.Context) {
		term := rand.Text()
		during(ctx, func() string { return term })
	}
	switch k {
	case alone:
		oneTerm(ctx)
	case elector:
		return elect(ctx, oneTerm)
	case sidecar:
		go scrape(ctx)
		during(ctx, func() string { return ask(ctx, "/leader") })
	case busy:
		for ctx.Err() == nil { // this loop is the load
		}
	}
	return nil
}

// scrape reads the sidecar's metrics once a second.
func scrape(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		ask(ctx, "/metrics")
	}
}

// ask returns the fencing token in the sidecar's reply, or an empty string unless the status is 200.
func ask(ctx context.Context, path string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, os.Getenv("PODLEASE_URL")+path, http.NoBody)
	if err != nil {
		return ""
	}
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		return ""
	}
	defer func() { _ = reply.Body.Close() }()
	if _, err := io.Copy(io.Discard, reply.Body); err != nil || reply.StatusCode != http.StatusOK {
		return ""
	}
	return reply.Header.Get("Podlease-Fencing-Token")
}

// elect runs client-go's elector with the times of Kubernetes' own programs.
func elect(ctx context.Context, lead func(context.Context)) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := coordinationv1.NewForConfig(config)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				LeaseMeta: metav1.ObjectMeta{Namespace: namespace, Name: "worker"}, Client: client,
				LockConfig: resourcelock.ResourceLockConfig{Identity: os.Getenv("POD")},
			},
			LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
			ReleaseOnCancel: true,
			Callbacks:       leaderelection.LeaderCallbacks{OnStartedLeading: lead, OnStoppedLeading: func() {}},
		})
	}
	return nil
}
