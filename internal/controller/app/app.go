// Package app connects the parts of the controller, and runs them.
package app

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	redislog "github.com/redis/go-redis/v9/logging"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/podlease/podlease/internal/base/logging"
	"github.com/podlease/podlease/internal/controller/audits"
	"github.com/podlease/podlease/internal/controller/config"
	"github.com/podlease/podlease/internal/controller/conflicts"
	"github.com/podlease/podlease/internal/controller/machines"
	"github.com/podlease/podlease/internal/controller/podcache"
	"github.com/podlease/podlease/internal/controller/roles"
	"github.com/podlease/podlease/internal/controller/spread"
	"github.com/podlease/podlease/internal/controller/tenants"
	"github.com/podlease/podlease/internal/controller/webhook/certificates"
	"github.com/podlease/podlease/internal/pod/pauses"
)

// leaseName is the Lease that decides which replica runs the reconcilers.
const leaseName = "podlease-controller"

// shutdownTimeout limits how long the process waits for open requests and reconcilers when it
// stops.
const shutdownTimeout = 30 * time.Second

// app has the parts of one controller process.
type app struct {
	*config.Options
	version    string
	log        logr.Logger
	rest       *rest.Config
	scheme     *runtime.Scheme
	manager    manager.Manager
	live       client.Client
	keeper     *certificates.Keeper
	namespaces *tenants.Namespaces
	pauses     roles.Pauses
	caches     []kindCache
	draining   atomic.Bool
}

// Run serves the webhooks and runs the reconcilers until ctx ends and the drain time has passed.
func Run(ctx context.Context, opt *config.Options, version string, out *logging.Writer) error {
	logger := opt.Logging.Logger(out)
	out.ReportTo(logger)
	metrics.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "podlease_log_lines_dropped_total",
		Help: "Log lines that were dropped, because standard error was blocked or closed.",
	}, func() float64 { return float64(out.Dropped()) }))
	log.SetLogger(logger)
	klog.SetLogger(logger)
	redislog.Disable() // go-redis also returns its errors
	a := &app{Options: opt, version: version, log: logger, scheme: newScheme()}
	if err := a.connect(); err != nil {
		return err
	}
	for _, step := range []func() error{a.newManager, a.addNamespaces, a.addPauses, a.addControllers, a.addServers} {
		if err := step(); err != nil {
			return err
		}
	}
	logger.Info("starting", "version", a.version, "quorums", len(opt.File.Quorums))
	return a.run(ctx)
}

// run keeps serving for the drain time after ctx ends. API servers send requests until the endpoint
// has disappeared (open-policy-agent/gatekeeper#3776).
func (a *app) run(ctx context.Context) error {
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	go func() {
		select {
		case <-serving.Done():
			return
		case <-ctx.Done():
		}
		a.draining.Store(true)
		a.log.Info("shutting down, and still serving the webhooks", "for", a.Drain.String())
		select {
		case <-serving.Done():
		case <-time.After(a.Drain):
			stop()
		}
	}()
	return a.manager.Start(serving)
}

// newScheme returns a scheme with only the kinds that the controller uses, because each kind needs
// memory.
func newScheme() *runtime.Scheme {
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		corev1.AddToScheme, appsv1.AddToScheme, batchv1.AddToScheme, rbacv1.AddToScheme,
		admissionregistrationv1.AddToScheme, policyv1.AddToScheme, metav1.AddMetaToScheme,
	} {
		if err := add(s); err != nil {
			panic(err) // a programming error: two kinds have the same name
		}
	}
	return s
}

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
	a.rest.QPS, a.rest.Burst = 100, 200
	a.live, err = client.New(a.rest, client.Options{Scheme: a.scheme})
	if err != nil {
		return fmt.Errorf("create a client for the API server: %w", err)
	}
	return nil
}

func (a *app) newManager() error {
	a.keeper = a.newKeeper()
	var err error
	a.manager, err = ctrl.NewManager(a.rest, ctrl.Options{
		Scheme:                        a.scheme,
		Logger:                        a.log,
		Cache:                         a.cacheOptions(),
		Metrics:                       server.Options{BindAddress: "0"}, // see addServers
		LeaderElection:                a.LeaderElection,
		LeaderElectionID:              leaseName,
		LeaderElectionNamespace:       a.Namespace,
		LeaderElectionReleaseOnCancel: true,
		GracefulShutdownTimeout:       new(shutdownTimeout),
	})
	if err != nil {
		return fmt.Errorf("create the controller manager: %w", err)
	}
	return a.manager.Add(a.keeper)
}

func (a *app) newKeeper() *certificates.Keeper {
	w := a.File.Webhook
	k := &certificates.Keeper{
		Client:        a.live,
		Secret:        types.NamespacedName{Namespace: a.Namespace, Name: w.SecretName},
		External:      w.External,
		Names:         w.DNSNames,
		Configuration: w.Configuration,
		Lifetimes:     a.Lifetimes,
		Interval:      a.ReadInterval,
		Labels:        tenants.OwnLabels(),
		Log:           a.log.WithName("certificates"),
	}
	k.Register(metrics.Registry)
	return k
}

// kubernetesMinor returns the minor version of the API server.
func (a *app) kubernetesMinor() (int, error) {
	d, err := discovery.NewDiscoveryClientForConfig(a.rest)
	if err != nil {
		return 0, fmt.Errorf("create a client for the API server: %w", err)
	}
	v, err := d.ServerVersion()
	if err != nil {
		return 0, fmt.Errorf("ask the API server for its version: %w", err)
	}
	minor, err := strconv.Atoi(strings.TrimRight(v.Minor, "+"))
	if err != nil {
		return 0, fmt.Errorf("the API server's minor version %q is not a number", v.Minor)
	}
	return minor, nil
}

func (a *app) addPauses() (err error) {
	a.pauses.Records, err = a.cacheOf(&corev1.ConfigMap{}, "", pauses.ConfigMap, roles.TrimPauses)
	return err
}

func (a *app) addControllers() error {
	c, role := a.manager.GetClient(), a.File.RoleLabel
	events := a.manager.GetEventRecorder(config.Program)
	deadMachines := &machines.Controller{Cached: c, Live: a.live, RoleLabel: role, Events: events,
		Log: a.log.WithName("machines")}
	if a.Heartbeats { // otherwise it knows only what Kubernetes says about Pods
		if err := deadMachines.SetupWithManager(a.manager); err != nil {
			return err
		}
	}
	writer := &roles.Controller{Client: c, Live: a.live, Pauses: a.pauses, Machines: deadMachines, RoleLabel: role,
		Arbiter: conflicts.Arbiter{RoleLabel: role, MayUse: a.namespaces.MayUse}, Events: events,
		Log: a.log.WithName("roles")}
	missing := &audits.MissingSidecars{Cached: c, Live: a.live, Events: events,
		Log: a.log.WithName("missing-sidecars")}
	missing.Register(metrics.Registry)
	lists := &audits.NodeLists{Cached: c, Quorums: a.File.NodeLists(), Events: events,
		Log: a.log.WithName("node-lists")}
	lists.Register(metrics.Registry)
	placement := &audits.Placement{Live: a.live, Namespace: a.Namespace, Machines: deadMachines, Events: events,
		Log: a.log.WithName("placement")}
	standbys := &audits.Standbys{Cached: c, RoleLabel: role, Events: events, Log: a.log.WithName("standbys")}
	placement.Register(metrics.Registry)
	return errors.Join(
		podcache.IndexPods(context.Background(), a.manager.GetFieldIndexer()),
		a.namespaces.SetupWithManager(a.manager, a.GracePeriod),
		conflicts.IndexPods(context.Background(), a.manager.GetFieldIndexer()),
		writer.SetupWithManager(a.manager, metrics.Registry),
		a.manager.Add(missing),
		a.manager.Add(lists),
		a.manager.Add(placement),
		a.manager.Add(standbys),
		a.addSpreaders(deadMachines),
	)
}

// addSpreaders covers the quorums that the chart deploys. Each StatefulSet has the name of its Secret.
func (a *app) addSpreaders(m *machines.Controller) (err error) {
	for name, q := range a.namespaces.Quorums {
		if q.Users == nil {
			continue
		}
		err = errors.Join(err, a.manager.Add(&spread.Spreader{
			Quorum: name, StatefulSet: q.Users.Secret, AllAnswer: q.Users.AllAnswer, Cached: a.manager.GetClient(),
			Live: a.live, Machines: m, Events: a.manager.GetEventRecorder(config.Program), Log: a.log.WithName("spread"),
		}))
	}
	return err
}
