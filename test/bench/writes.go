package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"

	"github.com/podlease/podlease/internal/testkit/controlplane"
	"github.com/podlease/podlease/internal/testkit/redistest"
	"github.com/podlease/podlease/internal/testkit/sidecartest"
)

const (
	writeTime       = time.Minute
	writeCandidates = 3
)

// countWrites runs a holder and its standbys of podlease and of client-go's leader election. It
// returns how often each of them changes objects in the API server while the holder stays the same.
func countWrites(ctx context.Context, set settings, api *controlplane.Server) (ours, theirs float64, err error) {
	err = withResources(func(r *resources) error {
		admin, err := api.Admin()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithCancel(ctx)
		r.Cleanup(cancel)
		servers := r.servers(peerNodes)
		for i := range writeCandidates {
			if err := startPod(ctx, r, set, api, admin, servers, fmt.Sprintf("pod-%d", i)); err != nil {
				return err
			}
			elector := newElector(r, api.AdminConfig())
			go func() { _, _ = elector.acquire(ctx, "writes") }()
		}
		sleep(ctx, set.ttl) // until the roles are published
		pods, err1 := countChanges(ctx, admin.CoreV1().Pods(metav1.NamespaceDefault).Watch)
		events, err2 := countChanges(ctx, admin.EventsV1().Events(metav1.NamespaceDefault).Watch)
		leases, err3 := countChanges(ctx, admin.CoordinationV1().Leases(metav1.NamespaceDefault).Watch)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		sleep(ctx, time.Second) // the first changes describe what is there already
		before := []int64{pods.Load() + events.Load(), leases.Load()}
		sleep(ctx, writeTime)
		perHour := func(n int64) float64 { return float64(n) * float64(time.Hour) / float64(writeTime) }
		ours = perHour(pods.Load() + events.Load() - before[0])
		theirs = perHour(leases.Load() - before[1])
		return ctx.Err()
	})
	return ours, theirs, err
}

// startPod creates a Pod and runs its sidecar on this machine.
func startPod(
	ctx context.Context, r *resources, set settings, api *controlplane.Server, admin kubernetes.Interface,
	servers []*redistest.Server, name string,
) error {
	pod, err := admin.CoreV1().Pods(metav1.NamespaceDefault).Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "example.com/app:1"}}},
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	credentials := filepath.Dir(sidecartest.File(r, ""))
	token, err := api.AdminToken(ctx)
	err = errors.Join(err,
		os.WriteFile(filepath.Join(credentials, "token"), []byte(token), 0o600),
		os.Symlink(api.CAFile(), filepath.Join(credentials, "ca.crt")),
	)
	if err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(api.Addr())
	if err != nil {
		return err
	}
	sidecartest.Program(set.sidecar).Start(r, sidecartest.Options{
		Name: name, Lock: "writes", Redis: redistest.URLs(servers),
		Args: []string{
			sidecartest.ProductTimes, "--publish=kubernetes", "--service-account-dir=" + credentials,
			"--pod-namespace=" + pod.Namespace, "--pod-name=" + name, "--pod-uid=" + string(pod.UID),
		},
		Env: []string{"KUBERNETES_SERVICE_HOST=" + host, "KUBERNETES_SERVICE_PORT=" + port},
	})
	return nil
}

// countChanges counts changes of objects until ctx ends.
func countChanges(
	ctx context.Context, open func(context.Context, metav1.ListOptions) (watch.Interface, error),
) (*atomic.Int64, error) {
	changes, err := open(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	var count atomic.Int64
	go func() {
		for range changes.ResultChan() {
			count.Add(1)
		}
	}()
	return &count, nil
}
