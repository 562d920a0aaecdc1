package tenants

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/podlease/podlease/internal/testkit/stored"
)

// deployOnStored starts a controller beside the two Secrets that a commit has written.
func deployOnStored(t *testing.T, commit string) *deployed {
	t.Helper()
	b := fake.NewClientBuilder()
	for name, file := range map[string]string{"redis": "secret.yaml", "redis-acl": "secret-acl.yaml"} {
		secret := stored.Object[corev1.Secret](t, commit+"/"+file)
		secret.Namespace, secret.Name = "system", name
		b.WithObjects(secret)
	}
	return deploy(t, b.Build())
}

func (d *deployed) expectLogin(credentials map[string][]byte) {
	d.t.Helper()
	hash := sha256.Sum256(credentials["password"])
	want := "user " + string(credentials["username"]) + " on #" + hex.EncodeToString(hash[:])
	if file := string(d.read(d.ACL)["users.acl"]); !strings.Contains(file, want) {
		d.t.Errorf("the file lacks %q:\n%s", want, file)
	}
}

func TestAStoredKeyGivesTheSamePasswords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deployOnStored(t, "94a6fc4")
		defer d.stop()
		if !d.Has("shop") {
			t.Error("the controller does not know the user in the stored file")
		}
		want := stored.Object[corev1.Secret](t, "94a6fc4/secret-of-namespace.yaml").Data
		if got := d.credentials("shop"); !maps.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("credentials %q, want %q", got, want)
		}
		d.expectLogin(want)
	})
}

func TestAStoredSharedUserIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := deployOnStored(t, "17816d3")
		defer d.stop()
		got := d.credentials("shop")
		if string(got["username"]) != "ns.shop" || len(d.read(d.Secret)["key"]) == 0 {
			t.Errorf("credentials %q, and the Secret %q", got, d.read(d.Secret))
		}
		d.expectLogin(got)
		if file := string(d.read(d.ACL)["users.acl"]); strings.Contains(file, "user podlease ") {
			t.Errorf("the user of all namespaces stays:\n%s", file)
		}
	})
}
