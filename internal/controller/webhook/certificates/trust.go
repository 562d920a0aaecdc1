package certificates

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// supersededAt is the annotation with the time when a new authority replaced an old one that the
// configuration still trusts. Only the controller writes and reads it.
const supersededAt = "podlease.io/ca-superseded"

// bundles returns the caBundle fields of a configuration.
func bundles(object client.Object) []*[]byte {
	var out []*[]byte
	switch c := object.(type) {
	case *admissionregistrationv1.MutatingWebhookConfiguration:
		for i := range c.Webhooks {
			out = append(out, &c.Webhooks[i].ClientConfig.CABundle)
		}
	case *admissionregistrationv1.ValidatingWebhookConfiguration:
		for i := range c.Webhooks {
			out = append(out, &c.Webhooks[i].ClientConfig.CABundle)
		}
	}
	return out
}

// trust adds the wanted authorities to a configuration. It removes other authorities after the
// overlap.
func (r *Renewer) trust(ctx context.Context, object client.Object, wanted []*x509.Certificate) error {
	if err := r.Client.Get(ctx, client.ObjectKeyFromObject(object), object); err != nil {
		return fmt.Errorf("read %s: %w", object.GetName(), err)
	}
	before, ok := object.DeepCopyObject().(client.Object)
	if !ok {
		return fmt.Errorf("%T cannot be copied", object)
	}
	changed := update(object, wanted, r.now(), r.Lifetimes.Overlap)
	if !changed {
		return nil
	}
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Patch(ctx, object, patch); err != nil {
		return fmt.Errorf("write the authority to %s: %w", object.GetName(), err)
	}
	r.Log.Info("webhook configuration updated with the authority", "name", object.GetName(), "authorities", len(wanted))
	return nil
}

// update changes a configuration in memory, and reports whether it changed.
func update(object client.Object, wanted []*x509.Certificate, now time.Time, overlap time.Duration) bool {
	since, err := time.Parse(time.RFC3339, object.GetAnnotations()[supersededAt])
	marked := err == nil
	overlapEnded := marked && !now.Before(since.Add(overlap))
	changed, extra := false, false
	for _, b := range bundles(object) {
		have := parseBundle(*b)
		want := wanted
		incoming := lacksAny(have, wanted)
		if incoming {
			marked = false // each new authority starts the overlap again
		}
		if incoming || !overlapEnded {
			want = withValid(wanted, have, now)
		}
		extra = extra || len(want) > len(wanted)
		// Ignore the order. Otherwise two replicas would undo each other's changes.
		if lacksAny(have, want) || lacksAny(want, have) {
			*b = encodeBundle(want)
			changed = true
		}
	}
	return markSuperseded(object, marked, extra, now) || changed
}

// markSuperseded adds the annotation supersededAt while the configuration trusts an old authority, and
// removes it afterwards. It reports whether it has changed the object.
func markSuperseded(object client.Object, marked, extra bool, now time.Time) bool {
	a := object.GetAnnotations()
	if a == nil {
		a = map[string]string{}
	}
	_, present := a[supersededAt]
	switch {
	case extra && !marked:
		a[supersededAt] = now.UTC().Format(time.RFC3339)
	case !extra && present:
		delete(a, supersededAt)
	default:
		return false
	}
	object.SetAnnotations(a)
	return true
}

func lacksAny(from, wanted []*x509.Certificate) bool {
	return slices.ContainsFunc(wanted, func(c *x509.Certificate) bool { return !contains(from, c) })
}

// withValid returns the wanted authorities and the old authorities that are still valid.
func withValid(wanted, old []*x509.Certificate, now time.Time) []*x509.Certificate {
	out := slices.Clone(wanted)
	for _, c := range old {
		if !contains(out, c) && now.Before(c.NotAfter) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out[len(wanted):], func(a, b *x509.Certificate) int { return bytes.Compare(a.Raw, b.Raw) })
	return out
}
