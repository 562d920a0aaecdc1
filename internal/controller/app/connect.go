package app

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/config"
)

// The times of a controller that waits for the API server.
const (
	versionTimeout = 10 * time.Second
	askAgainAfter  = time.Second
	logAgainAfter  = time.Minute
)

// connect prepares the clients, and sends no request.
func (a *app) connect() error {
	var err error
	if a.Kubeconfig != "" {
		a.rest, err = clientcmd.BuildConfigFromFlags("", a.Kubeconfig)
	} else {
		a.rest, err = rest.InClusterConfig()
	}
	if err != nil {
		return fmt.Errorf("configure the connection to the API server: %w", err)
	}
	a.rest.UserAgent = config.Program + "/" + a.version
	a.rest.QPS = 100
	a.rest.Burst = 200
	a.live, err = client.New(a.rest, client.Options{Scheme: a.scheme})
	if err != nil {
		return fmt.Errorf("create a client for the API server: %w", err)
	}
	return nil
}

// waitForAPIServer returns when the API server has answered, or when ctx ends. If the process exited
// instead, the kubelet's back-off would keep the webhooks away for up to five minutes after an outage.
func (a *app) waitForAPIServer(ctx context.Context) error {
	limited := rest.CopyConfig(a.rest)
	limited.Timeout = versionTimeout
	server, err := discovery.NewDiscoveryClientForConfig(limited)
	if err != nil {
		return fmt.Errorf("create a client for the API server: %w", err)
	}

	var info *version.Info
	var logged time.Time
	_ = wait.PollUntilContextCancel(ctx, askAgainAfter, true, func(context.Context) (bool, error) {
		info, err = a.discover(server)
		if err != nil && time.Since(logged) > logAgainAfter {
			a.log.Error(err, "waiting for the API server", "address", a.rest.Host)
			logged = time.Now()
		}
		return err == nil, nil
	})
	if info == nil { // ctx has ended
		return nil
	}

	if a.minor, err = strconv.Atoi(strings.TrimRight(info.Minor, "+")); err != nil {
		return fmt.Errorf("the API server's minor version %q is not a number", info.Minor)
	}
	return nil
}

// discover reads all that the start needs from the API server: its version, and the kinds of the
// caches, which the mapper then remembers.
func (a *app) discover(server discovery.ServerVersionInterface) (*version.Info, error) {
	info, err := server.ServerVersion()
	if err != nil {
		return nil, fmt.Errorf("ask the API server for its version: %w", err)
	}
	if _, err := a.live.RESTMapper().RESTMapping(schema.GroupKind{Kind: "Pod"}, "v1"); err != nil {
		return nil, fmt.Errorf("ask the API server for its kinds: %w", err)
	}
	return info, nil
}
