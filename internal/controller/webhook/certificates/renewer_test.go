package certificates

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

const host = "podlease-webhook.podlease-system.svc"

var secretName = types.NamespacedName{Namespace: "podlease-system", Name: "podlease-webhook"}

// world is a cluster with two replicas and a clock.
type world struct {
	*testing.T
	client   client.Client
	now      time.Time
	replicas []*Renewer
}

func newWorld(t *testing.T, external bool) *world {
	w := &world{T: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	meta := metav1.ObjectMeta{Name: "podlease"}
	w.client = fake.NewClientBuilder().WithScheme(clientgoscheme.Scheme).WithObjects(
		&admissionregistrationv1.MutatingWebhookConfiguration{ObjectMeta: meta,
			Webhooks: []admissionregistrationv1.MutatingWebhook{{Name: "inject.podlease.io"}}},
		&admissionregistrationv1.ValidatingWebhookConfiguration{ObjectMeta: meta,
			Webhooks: []admissionregistrationv1.ValidatingWebhook{{Name: "check.podlease.io"}}},
	).Build()
	for range 2 {
		w.replicas = append(w.replicas, &Renewer{
			Client: w.client, Secret: secretName, External: external, Names: []string{host}, Configuration: "podlease",
			Lifetimes: DefaultLifetimes, Log: logr.Discard(), Now: func() time.Time { return w.now },
		})
	}
	return w
}

// bundle returns the authorities that the API server trusts.
func (w *world) bundle() []*x509.Certificate {
	w.Helper()
	m := &admissionregistrationv1.MutatingWebhookConfiguration{}
	v := &admissionregistrationv1.ValidatingWebhookConfiguration{}
	for _, o := range []client.Object{m, v} {
		if err := w.client.Get(w.Context(), types.NamespacedName{Name: "podlease"}, o); err != nil {
			w.Fatal(err)
		}
	}
	return parseBundle(m.Webhooks[0].ClientConfig.CABundle)
}

// check verifies the certificates as the API server does.
func (w *world) check() {
	w.Helper()
	roots := x509.NewCertPool()
	for _, c := range w.bundle() {
		roots.AddCert(c)
	}
	for n, k := range w.replicas {
		served, err := k.GetCertificate(nil)
		if err != nil {
			w.Fatalf("replica %d at %v: %v", n, w.now, err)
		}
		if _, err := served.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host,
			CurrentTime: w.now}); err != nil {
			w.Fatalf("replica %d at %v: %v", n, w.now, err)
		}
	}
}

func (w *world) refresh() {
	w.Helper()
	for _, k := range w.replicas {
		// A write may conflict with a write of the other replica.
		for range 3 {
			if err := k.refresh(w.Context()); err == nil {
				break
			}
		}
		w.checkAll()
	}
}

func (w *world) checkAll() {
	w.Helper()
	for _, k := range w.replicas {
		if k.served.Load() == nil {
			return // the API server does not call a replica that is not ready
		}
	}
	w.check()
}

func (w *world) secret() *corev1.Secret {
	w.Helper()
	s := &corev1.Secret{}
	if err := w.client.Get(w.Context(), secretName, s); err != nil {
		w.Fatal(err)
	}
	return s
}

// The API server trusts each served certificate for three years, with all renewals of certificates
// and authorities.
func TestYearsOfRenewals(t *testing.T) {
	w := newWorld(t, false)
	authorities, certificates, most := map[string]bool{}, map[string]bool{}, 0
	var step time.Duration
	for end := w.now.Add(3 * 365 * 24 * time.Hour); w.now.Before(end); w.now = w.now.Add(step) {
		// The steps are short only near changes, so that the test is fast.
		step = 24 * time.Hour
		switch s := w.replicas[0].served.Load(); {
		case s == nil || len(w.bundle()) > 1:
			step = 3 * time.Minute
		case due(s.Leaf, w.now.Add(step), DefaultLifetimes.Certificate):
			step = time.Hour
		}
		w.refresh()
		data := w.secret().Data
		authorities[string(data[authorityKey])], certificates[string(data[certificateKey])] = true, true
		most = max(most, len(w.bundle()))
	}
	if len(authorities) < 4 || len(certificates) < 18 || most != 2 {
		t.Errorf("%d authorities, %d certificates, at most %d trusted at once", len(authorities), len(certificates),
			most)
	}
}

func TestReplicasShareOneCertificate(t *testing.T) {
	w := newWorld(t, false)
	w.refresh()
	a, b := w.replicas[0].served.Load(), w.replicas[1].served.Load()
	if a == nil || b == nil || !a.Leaf.Equal(b.Leaf) {
		t.Error("the replicas serve different certificates")
	}
}

// Another program replaces the certificate and the authority at once.
func TestExternalAuthorityChanges(t *testing.T) {
	w := newWorld(t, true)
	replace := func() {
		ca, err := newAuthority(w.now, time.Hour*1000)
		if err != nil {
			t.Fatal(err)
		}
		certificate, key, err := ca.issue(w.now, time.Hour*900, []string{host})
		if err != nil {
			t.Fatal(err)
		}
		s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: secretName.Namespace, Name: secretName.Name}}
		_ = w.client.Delete(t.Context(), s)
		s.ResourceVersion = ""
		s.Data = map[string][]byte{certificateKey: certificate, privateKey: key, authorityKey: ca.pem}
		if err := w.client.Create(t.Context(), s); err != nil {
			t.Fatal(err)
		}
	}
	replace()
	w.refresh()
	before := w.replicas[0].served.Load()
	for range 3 {
		replace()
		for range 4 {
			w.refresh()
			w.now = w.now.Add(10 * time.Second)
		}
	}
	if w.replicas[0].served.Load().Leaf.Equal(before.Leaf) {
		t.Error("the new certificate is not served")
	}
	w.now = w.now.Add(DefaultLifetimes.Overlap)
	w.refresh()
	w.refresh()
	if n := len(w.bundle()); n != 1 {
		t.Errorf("%d authorities trusted after the overlap, want 1", n)
	}
}

func TestNotReadyWithoutCertificate(t *testing.T) {
	w := newWorld(t, true)
	if err := w.replicas[0].refresh(t.Context()); err == nil {
		t.Error("no error although the Secret is missing")
	}
	if w.replicas[0].Ready(nil) == nil {
		t.Error("ready without a certificate")
	}
}

func TestCorruptSecretIsReplaced(t *testing.T) {
	w := newWorld(t, false)
	w.refresh()
	s := w.secret()
	s.Data[signingKey] = []byte("x")
	if err := w.client.Update(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		w.refresh()
		w.now = w.now.Add(10 * time.Second)
	}
	if _, err := parseAuthority(w.secret().Data[authorityKey], w.secret().Data[signingKey]); err != nil {
		t.Error(err)
	}
}

func TestNewNamesGetANewCertificate(t *testing.T) {
	w := newWorld(t, false)
	w.refresh()
	for _, k := range w.replicas {
		k.Names = []string{host, "localhost"}
	}
	for range 3 {
		w.refresh()
		w.now = w.now.Add(10 * time.Second)
	}
	if err := w.replicas[1].served.Load().Leaf.VerifyHostname("localhost"); err != nil {
		t.Error(err)
	}
}

// A Redis node reads its certificate when it starts. Clients must trust this certificate for five
// years, even if the authority changes.
func TestClientsTrustARedisNodeForFiveYearsAfterItsStart(t *testing.T) {
	w := newWorld(t, false)
	k := w.replicas[0]
	k.Lifetimes = RedisLifetimes
	var authorities []byte
	started := map[time.Time]*x509.Certificate{}
	for end := w.now.Add(100 * year); w.now.Before(end); w.now = w.now.Add(year) {
		var err error
		if authorities, err = k.Issue(t.Context(), authorities); err != nil {
			t.Fatal(err)
		}
		pair, err := material(w.secret().Data).pair()
		if err != nil {
			t.Fatal(err)
		}
		started[w.now] = pair.Leaf
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(authorities)
		for at, certificate := range started {
			if w.now.Sub(at) > 5*year {
				delete(started, at)
				continue
			}
			if _, err := certificate.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: w.now}); err != nil {
				t.Fatalf("started %v, now %v: %v", at, w.now, err)
			}
		}
	}
	if n := len(parseBundle(authorities)); n > 3 {
		t.Errorf("clients trust %d authorities", n)
	}
}

func TestACertificateFromTheFutureIsReportedUntilItsSecretIsDeleted(t *testing.T) {
	w := newWorld(t, false)
	w.refresh()
	version := w.secret().ResourceVersion
	w.now = w.now.Add(-48 * time.Hour) // an operator has corrected the clock
	reports := func() bool {
		var log strings.Builder
		for _, r := range w.replicas {
			r.Log = funcr.New(func(_, line string) { log.WriteString(line) }, funcr.Options{})
			if err := r.refresh(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		return strings.Contains(log.String(), "webhook certificate not yet valid")
	}
	if !reports() || w.secret().ResourceVersion != version {
		t.Fatal("want an error in the log, and the same Secret")
	}

	if err := w.client.Delete(t.Context(), w.secret()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if reports() {
			t.Error("the log reports the new certificate too")
		}
		w.now = w.now.Add(defaultInterval)
	}
	w.check()
}
