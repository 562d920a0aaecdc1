package certificates

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// Keys of the Secret. The controller writes and reads them, and cert-manager also writes the first
// three. Redis reads its own certificate from such a Secret.
const (
	certificateKey = corev1.TLSCertKey
	privateKey     = corev1.TLSPrivateKeyKey
	authorityKey   = "ca.crt"
	signingKey     = "ca.key"
	nextKey        = "next-ca.crt"
	nextSigningKey = "next-ca.key"
)

// Lifetimes has the lifetimes of certificates that podlease issues. podlease renews a certificate
// after two thirds of its lifetime.
type Lifetimes struct {
	Authority   time.Duration
	Certificate time.Duration
	// Overlap is how long clients trust a new authority before it signs certificates. After that,
	// they trust the old authority for the same time.
	Overlap time.Duration
}

// DefaultLifetimes are the defaults for webhooks.
var DefaultLifetimes = Lifetimes{Authority: year, Certificate: 90 * 24 * time.Hour,
	Overlap: 10 * time.Minute}

// RedisLifetimes are the lifetimes for deployed Redis nodes. A node reads its certificate only when
// it starts, so it must restart once in the last third of the lifetime, which is five years.
var RedisLifetimes = Lifetimes{Authority: 45 * year, Certificate: 15 * year, Overlap: 24 * time.Hour}

const year = 365 * 24 * time.Hour

// material is the content of the Secret.
type material map[string][]byte

// renewed returns the content that the Secret must have now, and whether it differs from m.
func (m material) renewed(now time.Time, life Lifetimes, names []string) (material, bool, error) {
	next := maps.Clone(m)
	if next == nil {
		next = material{}
	}
	ca, err := next.signer(now, life)
	if err != nil {
		return nil, false, err
	}
	if !next.servesWith(ca, now, life, names) {
		certificate, key, err := ca.issue(now, life.Certificate, names)
		if err != nil {
			return nil, false, err
		}
		next[certificateKey] = certificate
		next[privateKey] = key
	}
	return next, !maps.EqualFunc(m, next, bytes.Equal), nil
}

// signer returns the authority that signs certificates now. It also creates the next authority when
// this is due. If the Secret has no valid authority, signer creates one.
func (m material) signer(now time.Time, life Lifetimes) (*authority, error) {
	ca, err := parseAuthority(m[authorityKey], m[signingKey])
	if err != nil || !now.Before(ca.certificate.NotAfter) {
		if ca, err = newAuthority(now, life.Authority); err != nil {
			return nil, err
		}
		m.use(ca)
		return ca, nil
	}
	next, err := parseAuthority(m[nextKey], m[nextSigningKey])
	switch {
	case err == nil && !now.Before(createdAt(next.certificate).Add(life.Overlap)):
		m.use(next)
		return next, nil
	case err != nil && due(ca.certificate, now, life.Authority):
		if next, err = newAuthority(now, life.Authority); err != nil {
			return nil, err
		}
		m[nextKey] = next.pem
		m[nextSigningKey] = next.keyPEM
	}
	return ca, nil
}

func (m material) use(ca *authority) {
	m[authorityKey] = ca.pem
	m[signingKey] = ca.keyPEM
	delete(m, nextKey)
	delete(m, nextSigningKey)
}

func createdAt(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdate) }

// due reports whether two thirds of a certificate's lifetime are over.
func due(c *x509.Certificate, now time.Time, lifetime time.Duration) bool {
	return !now.Before(c.NotAfter.Add(-lifetime / 3))
}

func (m material) servesWith(ca *authority, now time.Time, life Lifetimes, names []string) bool {
	pair, err := m.pair()
	return err == nil && slices.Equal(pair.Leaf.DNSNames, names) &&
		pair.Leaf.CheckSignatureFrom(ca.certificate) == nil && !due(pair.Leaf, now, life.Certificate)
}

// pair returns the server's certificate with its key.
func (m material) pair() (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(m[certificateKey], m[privateKey])
	if err != nil {
		return nil, fmt.Errorf("read %s and %s: %w", certificateKey, privateKey, err)
	}
	return &pair, nil
}

// trusted returns the authorities that clients must trust before the server uses the certificate.
func (m material) trusted() []*x509.Certificate {
	return parseBundle(slices.Concat(m[authorityKey], []byte("\n"), m[nextKey]))
}
