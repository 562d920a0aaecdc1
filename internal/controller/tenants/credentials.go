package tenants

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/admission/advice"
	"github.com/podlease/podlease/internal/admission/injection"
	"github.com/podlease/podlease/internal/controller/paging"
	"github.com/podlease/podlease/internal/pod/podsettings"
	"github.com/podlease/podlease/internal/pod/podview"
)

// QuorumAccess configures which namespaces may use a quorum, and how they get its credentials.
type QuorumAccess struct {
	// Namespaces selects the namespaces that may use the quorum. Nil selects all namespaces.
	Namespaces labels.Selector
	// Copies is a cache of the quorum's Secrets in all namespaces, trimmed by [TrimSecret]. It is
	// nil if the nodes need no credentials.
	Copies cache.Cache

	// Users creates the credentials if podlease deploys the nodes. Otherwise it is nil.
	Users *RedisUsers
	// Source is the Secret that the controller copies from its own namespace. Sources is a cache
	// with only this Secret. If Users and Sources are nil, users create a Secret in each namespace.
	Source  types.NamespacedName
	Sources cache.Cache
}

// SecretKeys returns the keys of the Secret that a Pod of the namespace mounts for a quorum. It
// returns no keys if the quorum has no Secret.
func (n *Namespaces) SecretKeys(ctx context.Context, namespace, quorum string) ([]string, error) {
	q := n.Quorums[quorum]
	var secret *corev1.Secret
	var err error
	switch {
	case q.Copies == nil:
		return nil, nil
	case q.Users != nil:
		return q.Users.secretKeys(), nil
	case q.Sources != nil:
		secret, err = q.source(ctx, quorum)
	default:
		secret, err = q.provided(ctx, namespace, quorum)
	}
	if err != nil {
		return nil, err
	}
	return injection.SecretKeys(secret.Data), nil
}

// source reads the Secret that the controller copies.
func (q QuorumAccess) source(ctx context.Context, quorum string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	err := q.Sources.Get(ctx, q.Source, secret)
	if apierrors.IsNotFound(err) {
		return nil, &MissingError{
			Object: fmt.Sprintf("the Secret %s with the credentials of quorum %q", q.Source, quorum),
			Remedy: "create it",
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", q.Source, err)
	}
	return secret, nil
}

// provided reads a Secret that a user creates.
func (q QuorumAccess) provided(ctx context.Context, namespace, quorum string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	key := copyKey(namespace, quorum)
	err := q.Copies.Get(ctx, key, secret)
	if apierrors.IsNotFound(err) {
		return nil, &MissingError{
			Object: fmt.Sprintf("the Secret %s", key),
			Remedy: fmt.Sprintf("create it with the credentials of quorum %q, or set quorums.%s.copySecret=true in "+
				"the chart",
				quorum, quorum),
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", key, err)
	}
	return secret, nil
}

func copyKey(namespace, quorum string) types.NamespacedName {
	return types.NamespacedName{Namespace: namespace, Name: podview.SecretName(quorum)}
}

// provideSecret writes the credentials of a quorum to a namespace whose Pods use it, or reports a
// Secret that a user must create. If no Pod and no CronJob uses the quorum, it removes the credentials
// when the grace period is over. It returns when to look again.
func (n *Namespaces) provideSecret(ctx context.Context, namespace, quorum string, pods []injectedPod) (time.Duration,
	error) {
	q := n.Quorums[quorum]
	needsCredentials := q.Copies != nil
	copyIsSource := q.Sources != nil && q.Source == copyKey(namespace, quorum)
	if !needsCredentials || copyIsSource {
		return 0, nil
	}
	var again time.Duration
	if len(pods) == 0 {
		kept, err := n.keptForCronJob(ctx, namespace, quorum)
		if err != nil {
			return 0, err
		}
		if !kept {
			return n.removeSecret(ctx, namespace, quorum)
		}
		again = n.grace.period // a watch of all CronJobs would cost too much memory
	}

	allowed, err := n.MayUse(ctx, namespace, quorum)
	if err != nil {
		return 0, err
	}
	if !allowed {
		n.report(pods, &MissingError{
			Object: fmt.Sprintf("the permission of namespace %q to use quorum %q", namespace, quorum),
			Remedy: fmt.Sprintf("choose another quorum, or add the namespace to quorums.%s.namespaces in the chart",
				quorum),
		})
		return n.removeSecret(ctx, namespace, quorum)
	}

	n.grace.used(copyKey(namespace, quorum).String())
	createdByUser := q.Users == nil && q.Sources == nil
	if createdByUser {
		_, err = q.provided(ctx, namespace, quorum)
	} else {
		err = n.writeSecret(ctx, namespace, quorum)
	}

	if missing, ok := errors.AsType[*MissingError](err); ok {
		n.report(pods, missing)
		return again, nil
	}
	return n.reportRefusal(pods, again, err)
}

// keptForCronJob reports whether a namespace has a Secret from the controller that a CronJob's next Pod
// will mount. If the Secret came and went with the Pods, each run could get the event FailedMount.
func (n *Namespaces) keptForCronJob(ctx context.Context, namespace, quorum string) (kept bool, err error) {
	if n.grace.period == 0 { // nothing would look again
		return false, nil
	}
	secret, err := n.Quorums[quorum].ownSecret(ctx, copyKey(namespace, quorum))
	if secret == nil {
		return false, err
	}
	err = paging.Each(ctx, n.Live, &batchv1.CronJobList{}, func(cron *batchv1.CronJob) error {
		w, _ := advice.AsWorkload(cron)
		kept = kept || (w.WantsSidecar() && podsettings.QuorumOf(w.Template.Annotations) == quorum)
		return nil
	}, client.InNamespace(namespace))
	if client.IgnoreNotFound(err) != nil {
		return false, fmt.Errorf("find the CronJobs of quorum %q in namespace %s: %w", quorum, namespace, err)
	}
	return kept, nil
}

// ownSecret returns nil unless the Secret exists, and the controller has created it.
func (q QuorumAccess) ownSecret(ctx context.Context, key types.NamespacedName) (own *corev1.Secret, err error) {
	secret := &corev1.Secret{}
	err = q.Copies.Get(ctx, key, secret)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read Secret %s: %w", key, err)
	}
	if secret.Labels[managedBy] == managedByValue {
		own = secret
	}
	return own, nil
}

// credentials returns the content of the quorum's Secret for a namespace. It returns nil if the
// Redis nodes do not accept the credentials yet. When they do, the controller reconciles the
// namespace again.
func (q QuorumAccess) credentials(ctx context.Context, namespace, quorum string) (map[string][]byte, error) {
	if q.Users != nil {
		return q.Users.Credentials(namespace)
	}
	secret, err := q.source(ctx, quorum)
	if err != nil {
		return nil, err
	}
	return secret.Data, nil
}

func (n *Namespaces) writeSecret(ctx context.Context, namespace, quorum string) error {
	q := n.Quorums[quorum]
	key := copyKey(namespace, quorum)
	data, err := q.credentials(ctx, namespace, quorum)
	if err != nil || data == nil {
		return err
	}

	current := &corev1.Secret{}
	err = q.Copies.Get(ctx, key, current)
	exists := err == nil
	switch {
	case err != nil && !apierrors.IsNotFound(err):
		return fmt.Errorf("read Secret %s: %w", key, err)
	case exists && bytes.Equal(current.Data[digestKey], digest(data)):
		return nil
	case exists && current.Labels[managedBy] != managedByValue:
		return &MissingError{
			Object: fmt.Sprintf("the Secret %s with the credentials of quorum %q", key, quorum),
			Remedy: "a Secret that podlease did not create has this name: delete that Secret",
		}
	}

	secret := &corev1.Secret{Data: data, Type: corev1.SecretTypeOpaque, ObjectMeta: metav1.ObjectMeta{
		Namespace: key.Namespace, Name: key.Name, ResourceVersion: current.ResourceVersion, Labels: OwnLabels(),
	}}
	if exists {
		err = n.Client.Update(ctx, secret)
	} else {
		err = n.Client.Create(ctx, secret)
	}
	if err != nil {
		return fmt.Errorf("write the credentials of quorum %q to Secret %s: %w", quorum, key, err)
	}

	n.Log.Info("credentials written", "quorum", quorum, "secret", key)
	return nil
}

// removeSecret removes the credentials of a namespace that does not use the quorum, once the grace
// period is over. It returns the rest of the grace period.
func (n *Namespaces) removeSecret(ctx context.Context, namespace, quorum string) (time.Duration, error) {
	q := n.Quorums[quorum]
	key := copyKey(namespace, quorum)
	current, err := q.ownSecret(ctx, key)
	if err != nil {
		return 0, err
	}

	hasOwnSecret := current != nil
	hasCredentials := hasOwnSecret || (q.Users != nil && q.Users.Has(namespace))
	if !hasCredentials {
		n.grace.used(key.String()) // there is nothing to remove, so no grace period runs
		return 0, nil
	}
	if wait := n.grace.unused(key.String()); wait > 0 {
		return wait, nil
	}

	if hasOwnSecret {
		err := n.Client.Delete(ctx, current,
			client.Preconditions{UID: &current.UID, ResourceVersion: &current.ResourceVersion})
		if client.IgnoreNotFound(err) != nil {
			return 0, fmt.Errorf("delete Secret %s, which no Pod needs: %w", key, err)
		}
	}
	if q.Users != nil {
		q.Users.Remove(namespace)
	}

	n.Log.Info("credentials removed", "quorum", quorum, "secret", key)
	return 0, nil
}

// digestKey is the key under which [TrimSecret] stores the digest. It is empty, because no Secret
// has an empty key.
const digestKey = ""

// TrimSecret replaces the content of a Secret with the names of the credentials and a digest,
// before the cache stores it. Otherwise users could fill the controller's memory with a large
// Secret in each namespace.
func TrimSecret(object any) (any, error) {
	secret, ok := object.(*corev1.Secret)
	if !ok {
		return object, nil
	}
	// client-go transforms each object of a streamed list twice. With the digest of a digest, the
	// controller would take each Secret as outdated.
	if _, trimmed := secret.Data[digestKey]; trimmed {
		return secret, nil
	}
	trimmed := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: secret.Namespace, Name: secret.Name, UID: secret.UID, ResourceVersion: secret.ResourceVersion,
			Labels: map[string]string{managedBy: secret.Labels[managedBy]},
		},
		Data: map[string][]byte{digestKey: digest(secret.Data)},
	}
	for _, key := range injection.SecretKeys(secret.Data) {
		trimmed.Data[key] = nil
	}
	return trimmed, nil
}

func digest(data map[string][]byte) []byte {
	raw, err := json.Marshal(data) // sorts the keys
	if err != nil {
		panic(err) // cannot happen: JSON can encode all strings
	}
	sum := sha256.Sum256(raw)
	return sum[:]
}
