package certificates

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/lease/timing"
)

const (
	// defaultInterval is the time between two refreshes.
	defaultInterval = 10 * time.Second
	// retryInterval is the wait after a failed refresh.
	retryInterval = time.Second
	// settle is how long the server waits for the API servers to read a changed configuration,
	// before it uses the new certificate.
	settle         = 5 * time.Second
	refreshTimeout = timing.LongestWrite
)

// Renewer keeps the certificate of one server up to date.
type Renewer struct {
	// Client reads and writes without a cache.
	Client client.Client
	// Secret has the certificate.
	Secret types.NamespacedName
	// External is true if another program fills the Secret.
	External bool
	// Labels are the labels of the Secret, if podlease creates it.
	Labels map[string]string
	// Names are the DNS names of the server.
	Names []string
	// Configuration is the name of both webhook configurations. If it is empty, they do not change.
	Configuration string
	Lifetimes     Lifetimes
	Log           logr.Logger
	// Now is the clock. Nil means time.Now.
	Now func() time.Time
	// Interval is the time between two refreshes. Zero means 10 s.
	Interval time.Duration

	served       atomic.Pointer[tls.Certificate]
	pending      []byte // the next certificate, which the server uses after settle
	pendingSince time.Time
	expiry       atomic.Int64
}

// NeedLeaderElection returns false, because every replica has a server.
func (*Renewer) NeedLeaderElection() bool { return false }

// Register adds the metric for the expiry of the certificate.
func (r *Renewer) Register(registry prometheus.Registerer) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "podlease_certificate_expiry_timestamp_seconds",
		Help: "When the certificate of the webhooks expires, in seconds since 1970.",
	}, func() float64 { return float64(r.expiry.Load()) }))
}

// GetCertificate returns the current certificate, for the TLS configuration of the server.
func (r *Renewer) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if c := r.served.Load(); c != nil {
		return c, nil
	}
	return nil, errors.New("no certificate yet")
}

// Ready is a health check. It fails until the server has a certificate that the API server trusts.
func (r *Renewer) Ready(*http.Request) error {
	_, err := r.GetCertificate(nil)
	return err
}

// Start refreshes the certificate until ctx ends.
func (r *Renewer) Start(ctx context.Context) error {
	for {
		wait := cmp.Or(r.Interval, defaultInterval)
		if err := r.refresh(ctx); err != nil && ctx.Err() == nil {
			if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) { // another replica was faster
				r.Log.Error(err, "webhook certificate not refreshed")
			}
			wait = retryInterval
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		}
	}
}

func (r *Renewer) now() time.Time {
	if r.Now == nil {
		return time.Now()
	}
	return r.Now()
}

// refresh reads or renews the Secret, adds the authority to the webhook configurations, and then
// serves the certificate.
func (r *Renewer) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	m, err := r.material(ctx)
	if err != nil {
		return err
	}
	pair, err := m.pair()
	if err != nil {
		return fmt.Errorf("use Secret %s: %w", r.Secret, err)
	}
	if err := r.trustAll(ctx, m); err != nil {
		return err
	}
	r.serve(pair, m[certificateKey])
	r.reportNotYetValid(append(parseBundle(m[authorityKey]), pair.Leaf))
	return nil
}

// reportNotYetValid only logs. Two replicas with different clocks could otherwise keep replacing each
// other's certificate.
func (r *Renewer) reportNotYetValid(chain []*x509.Certificate) {
	for _, c := range chain {
		if r.now().Before(c.NotBefore) {
			r.Log.Error(nil, "webhook certificate not yet valid, so the API server may refuse new Pods: "+
				"correct the machines' clocks, and then delete the Secret, or renew it if it is your own",
				"secret", r.Secret, "validFrom", c.NotBefore)
			return
		}
	}
}

// Issue issues or renews a certificate for a server that reads the Secret itself. It returns the
// authorities that clients must trust. These include the valid authorities in known, because a
// server may still use an older certificate.
func (r *Renewer) Issue(ctx context.Context, known []byte) ([]byte, error) {
	m, err := r.material(ctx)
	if err != nil {
		return nil, err
	}
	return encodeBundle(withValid(m.trusted(), parseBundle(known), r.now())), nil
}

// material reads the Secret. It renews the content when this is due, unless another program writes
// the Secret.
func (r *Renewer) material(ctx context.Context) (material, error) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.Secret.Namespace, Name: r.Secret.Name,
		Labels: r.Labels}}
	err := r.Client.Get(ctx, r.Secret, secret)
	found := err == nil
	if err != nil && (r.External || !apierrors.IsNotFound(err)) {
		return nil, fmt.Errorf("read Secret %s: %w", r.Secret, err)
	}
	if r.External {
		return secret.Data, nil
	}
	next, changed, err := material(secret.Data).renewed(r.now(), r.Lifetimes, r.Names)
	if err != nil || !changed {
		return next, err
	}
	return next, r.write(ctx, secret, found, next)
}

// write is a compare-and-swap. Only one replica succeeds, and the other replicas read its Secret
// later.
func (r *Renewer) write(ctx context.Context, secret *corev1.Secret, found bool, m material) error {
	secret.Data = m
	var err error
	if found {
		err = r.Client.Update(ctx, secret)
	} else {
		secret.Type = corev1.SecretTypeOpaque // the only type that the admission policy allows
		err = r.Client.Create(ctx, secret)
	}
	if err != nil {
		return fmt.Errorf("write Secret %s: %w", r.Secret, err)
	}
	r.Log.Info("certificate renewed", "secret", r.Secret)
	return nil
}

func (r *Renewer) trustAll(ctx context.Context, m material) error {
	wanted := m.trusted()
	if r.Configuration == "" || len(wanted) == 0 {
		return nil
	}
	meta := metav1.ObjectMeta{Name: r.Configuration}
	if err := r.trust(ctx, &admissionregistrationv1.MutatingWebhookConfiguration{ObjectMeta: meta}, wanted); err != nil {
		return err
	}
	// A user may have deleted the check of workloads, which Pods do not need. An error would leave each
	// new replica without a certificate, and so no Pod with the sidecar could start.
	check := &admissionregistrationv1.ValidatingWebhookConfiguration{ObjectMeta: meta}
	return client.IgnoreNotFound(r.trust(ctx, check, wanted))
}

// serve replaces the server's certificate. If the server already has one, serve first gives the API
// servers time to trust the new authority.
func (r *Renewer) serve(pair *tls.Certificate, text []byte) {
	served := r.served.Load()
	if served != nil && bytes.Equal(served.Certificate[0], pair.Certificate[0]) {
		r.pending = nil
		return
	}
	if served != nil && !bytes.Equal(r.pending, text) {
		r.pending = text
		r.pendingSince = r.now()
	}
	if served != nil && r.now().Sub(r.pendingSince) < settle {
		return
	}
	r.served.Store(pair)
	r.expiry.Store(pair.Leaf.NotAfter.Unix())
	r.pending = nil
	r.Log.Info("webhook certificate in use", "until", pair.Leaf.NotAfter)
}
