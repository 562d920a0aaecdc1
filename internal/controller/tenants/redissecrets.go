package tenants

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/podlease/podlease/internal/controller/redisusers"
)

// Keys of the two Secrets of a quorum that podlease deploys. The controller writes them, and reads
// them back. A comment names the other readers.
const (
	presentKey  = "key"
	previousKey = "previous-key"
	filledKey   = "records-copied-to" // see recordCopier.filled
	authorities = "ca.crt"            // sidecars, from the Secret in their namespace
	usersFile   = "users.acl"         // Redis at its start, and the chart at an upgrade
)

// largestFile is the maximum size of the users of all namespaces in the file. A Secret has at most
// 1 MiB, and podlease's own users need some of it.
const largestFile = 1<<20 - 4<<10

// quorumKeys is the part of a quorum's Secret from which the credentials of clients follow.
type quorumKeys struct {
	redisusers.Keys
	authorities []byte
}

func (k quorumKeys) equal(other quorumKeys) bool {
	return k.Equal(other.Keys) && bytes.Equal(k.authorities, other.authorities)
}

// credentials returns the content of a Secret for clients. The controller writes it, and sidecars
// read their namespace's Secret as files.
func (k quorumKeys) credentials(user string) map[string][]byte {
	data := map[string][]byte{"username": []byte(user), "password": []byte(k.Password(user))}
	if len(k.authorities) > 0 {
		data[authorities] = k.authorities
	}
	return data
}

// load reads which namespaces already have a user. Some of these namespaces may no longer exist.
func (u *RedisUsers) load(ctx context.Context) error {
	if u.loaded {
		return nil
	}
	secret := &corev1.Secret{}
	if err := client.IgnoreNotFound(u.Client.Get(ctx, u.ACL, secret)); err != nil {
		return fmt.Errorf("read Secret %s: %w", u.ACL, err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, namespace := range redisusers.Namespaces(secret.Data[usersFile]) {
		u.wanted[namespace] = true
		u.given[namespace] = true
	}
	u.loaded = true
	return nil
}

// readKeys reads the quorum's Secret. It creates a key if there is none, and removes the previous
// key when the grace period is over. It also stores which servers have got the records of runs.
func (u *RedisUsers) readKeys(ctx context.Context) (quorumKeys, error) {
	secret := &corev1.Secret{}
	if err := client.IgnoreNotFound(u.Client.Get(ctx, u.Secret, secret)); err != nil {
		return quorumKeys{}, fmt.Errorf("read Secret %s: %w", u.Secret, err)
	}

	keys := quorumKeys{u.rotate(secret.Data[presentKey], secret.Data[previousKey]), secret.Data[authorities]}
	if u.Authorities != nil {
		var err error
		if keys.authorities, err = u.Authorities(ctx, keys.authorities); err != nil {
			return quorumKeys{}, fmt.Errorf("issue the certificate of the redis nodes: %w", err)
		}
	}

	data := keys.credentials(redisusers.Operator)
	data[presentKey] = keys.Present
	if len(keys.Previous) > 0 {
		data[previousKey] = keys.Previous
	}
	if filled := u.records.stored(secret.Data[filledKey]); filled != nil {
		data[filledKey] = filled
	}
	if maps.EqualFunc(data, secret.Data, bytes.Equal) {
		return keys, nil
	}

	if _, err := u.write(ctx, u.Secret, secret.ResourceVersion, data); err != nil {
		return quorumKeys{}, err
	}
	if !keys.Equal(redisusers.Keys{Present: secret.Data[presentKey], Previous: secret.Data[previousKey]}) {
		u.Log.Info("keys of redis passwords written", "secret", u.Secret, "rotation", len(keys.Previous) > 0)
	}
	return keys, nil
}

// rotate returns the keys that must replace the keys in the Secret.
func (u *RedisUsers) rotate(present, previous []byte) redisusers.Keys {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(present) == 0 {
		if len(previous) == 0 { // a user has deleted the Secret
			previous = u.keys.Present
		}
		return redisusers.Keys{Present: []byte(rand.Text()), Previous: previous}
	}
	keys := redisusers.Keys{Present: present, Previous: previous}
	if !u.rotatedAt.IsZero() && keys.Equal(u.keys.Keys) && time.Since(u.rotatedAt) >= u.Grace {
		keys.Previous = nil
	}
	return keys
}

// writtenSecret identifies the version of the ACL Secret that this process wrote last.
type writtenSecret struct {
	version string
	digest  []byte
}

// writeFile writes the file of users to the ACL Secret. It returns the file's size, or 0 if the
// Secret is up to date.
func (u *RedisUsers) writeFile(ctx context.Context, users redisusers.Users) (int, error) {
	// Read only the metadata, because the Secret can have a megabyte.
	stored := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}}
	if err := client.IgnoreNotFound(u.Client.Get(ctx, u.ACL, stored)); err != nil {
		return 0, fmt.Errorf("read the version of Secret %s: %w", u.ACL, err)
	}
	data := map[string][]byte{usersFile: users.File()}
	sum := digest(data)
	if stored.ResourceVersion != "" && stored.ResourceVersion == u.written.version &&
		bytes.Equal(sum, u.written.digest) {
		return 0, nil
	}
	version, err := u.write(ctx, u.ACL, stored.ResourceVersion, data)
	if err != nil {
		return 0, err
	}
	u.written = writtenSecret{version, sum}
	return len(data[usersFile]), nil
}

// write replaces the version of a Secret, or creates the Secret if the version is empty. It returns
// the new version.
func (u *RedisUsers) write(ctx context.Context, key types.NamespacedName, version string,
	data map[string][]byte) (string, error) {
	secret := &corev1.Secret{Data: data, ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name,
		ResourceVersion: version, Labels: OwnLabels()}}
	var err error
	if version == "" {
		err = u.Client.Create(ctx, secret)
	} else {
		err = u.Client.Update(ctx, secret)
	}
	if err != nil {
		return "", fmt.Errorf("write Secret %s: %w", key, err)
	}
	return secret.ResourceVersion, nil
}
