package tenants

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/podlease/podlease/internal/controller/redisusers"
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

// Without the marks, the controller would not notice a restart of Redis during its own upgrade.
func TestStoredMarksOfCopiedRecordsAreReadWhole(t *testing.T) {
	marks := stored.Object[corev1.Secret](t, "cb3475ca/secret.yaml").Data[filledKey]
	var want map[string]string
	if err := json.Unmarshal(marks, &want); err != nil || len(want) != 3 {
		t.Fatalf("the key %s has %q: %v", filledKey, marks, err)
	}
	c := &recordCopier{RedisUsersOptions: &RedisUsersOptions{}}
	for address := range want {
		c.Nodes = append(c.Nodes, &redisusers.Node{Address: address})
	}
	if got := c.stored(marks); !bytes.Equal(got, marks) || !maps.Equal(c.filled, want) {
		t.Errorf("read %v, and wrote %s, from %s", c.filled, got, marks)
	}
}

// listOnly is a cache that can only list.
type listOnly struct {
	cache.Cache
	reader client.Reader
}

func (c listOnly) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	return c.reader.List(ctx, list, options...)
}

// Otherwise the controller would leave the stored Role behind, or its sidecars would lose their rights.
func TestAStoredRoleOfAnAccountStaysTheControllersOwn(t *testing.T) {
	role := stored.Object[rbacv1.Role](t, "cb3475ca/role.yaml")
	binding := stored.Object[rbacv1.RoleBinding](t, "cb3475ca/rolebinding.yaml")
	pod := stored.Object[corev1.Pod](t, "cb3475ca/pod-waiting.yaml")
	n := &Namespaces{}
	n.OwnRBAC = listOnly{reader: fake.NewClientBuilder().WithObjects(role, binding).Build()}
	found, err := n.podRoles(t.Context(), pod.Namespace)
	own := found[pod.Spec.ServiceAccountName]
	if err != nil || own.role == nil || own.binding == nil || !maps.Equal(role.Labels, OwnLabels()) {
		t.Fatalf("found %+v with the labels %v; error: %v", found, role.Labels, err)
	}
	if want := podRules([]injectedPod{{Pod: pod}}); !reflect.DeepEqual(own.role.Rules, want) {
		t.Errorf("the Role has %+v, want %+v", own.role.Rules, want)
	}
}
