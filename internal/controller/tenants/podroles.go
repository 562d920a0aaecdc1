package tenants

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// podRolePrefix, followed by a ServiceAccount's name, names the Role and the RoleBinding that let
// this account patch its injected Pods. The right must not cover other Pods: the API server quotes
// the whole Pod when it refuses a malformed patch, before any admission policy runs.
const podRolePrefix = "podlease-pods-"

// pausePerPod spaces the writes of one Role: by 1 s if it lists 5000 Pods. Each write stores all
// names again, so a large rollout would otherwise fill etcd's history.
const pausePerPod = 200 * time.Microsecond

// podRole is the Role and the RoleBinding of one ServiceAccount, as the cache has them. A missing
// object is nil.
type podRole struct {
	role    *rbacv1.Role
	binding *rbacv1.RoleBinding
}

// podRules returns the rules of the ClusterRole SidecarRole, for the given Pods only. There must be
// at least one Pod, because a rule without names covers all Pods.
func podRules(pods []injectedPod) []rbacv1.PolicyRule {
	names := make([]string, len(pods))
	for i, p := range pods {
		names[i] = p.Name
	}
	slices.Sort(names)
	return []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods/status"}, Verbs: []string{"patch"}, ResourceNames: names},
		{APIGroups: []string{""}, Resources: []string{"events"}, Verbs: []string{"create", "patch"}},
		{APIGroups: []string{"podlease.io"}, Resources: []string{"sidecars"}, Verbs: []string{"publish"}},
	}
}

// grantPods gives each ServiceAccount the rights of a sidecar for its own Pods. A name leaves the
// Role without a grace period, because a Pod without podlease may take it.
func (n *Namespaces) grantPods(ctx context.Context, namespace string, pods []injectedPod, out *outcome) {
	found, err := n.podRoles(ctx, namespace)
	if err != nil {
		out.add(0, err)
		return
	}
	byAccount := podsByAccount(pods)
	pending := map[string]bool{}
	for account, own := range byAccount {
		wait, err := n.writePodRole(ctx, account, own, found[account])
		pending[account] = wait > 0 || err != nil
		out.add(n.reportRefusal(own, wait, err))
	}
	for account, unused := range found {
		if len(byAccount[account]) == 0 {
			out.add(0, n.deletePodRole(ctx, unused))
		}
	}
	out.add(0, n.unbindNamespace(ctx, namespace, pending))
}

// podRoles returns the controller's Roles and RoleBindings in a namespace, by ServiceAccount.
func (n *Namespaces) podRoles(ctx context.Context, namespace string) (map[string]podRole, error) {
	roles, bindings := &rbacv1.RoleList{}, &rbacv1.RoleBindingList{}
	for _, list := range []client.ObjectList{roles, bindings} {
		if err := n.OwnRBAC.List(ctx, list, client.InNamespace(namespace)); err != nil {
			return nil, fmt.Errorf("list the Roles and RoleBindings of namespace %s: %w", namespace, err)
		}
	}
	found := map[string]podRole{}
	for _, role := range roles.Items {
		if account, ok := strings.CutPrefix(role.Name, podRolePrefix); ok {
			found[account] = podRole{role: &role}
		}
	}
	for _, binding := range bindings.Items {
		if account, ok := strings.CutPrefix(binding.Name, podRolePrefix); ok {
			found[account] = podRole{found[account].role, &binding}
		}
	}
	return found, nil
}

// writePodRole makes an account's Role list exactly these Pods, and binds it. If the last write is
// too recent, it only returns how long to wait.
func (n *Namespaces) writePodRole(ctx context.Context, account string, pods []injectedPod,
	found podRole) (time.Duration, error) {
	key := client.ObjectKey{Namespace: pods[0].Namespace, Name: podRolePrefix + account}
	rules := podRules(pods)
	subjects := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: key.Namespace, Name: account}}
	listed := found.role != nil && reflect.DeepEqual(found.role.Rules, rules)
	bound := found.binding != nil && slices.Equal(found.binding.Subjects, subjects)
	if listed && bound {
		return 0, nil
	}
	if next, paused := n.nextWrite.Get(key); paused {
		return max(time.Until(next.(time.Time)), time.Millisecond), nil
	}

	meta := metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Labels: OwnLabels()}
	var err error
	switch {
	case found.role == nil:
		err = n.createOwn(ctx, &rbacv1.Role{ObjectMeta: meta, Rules: rules}, &rbacv1.Role{})
	case !listed:
		found.role.Rules = rules
		err = n.Client.Update(ctx, found.role)
	}
	if err != nil {
		return 0, fmt.Errorf("write Role %s: %w", key, err)
	}
	switch {
	case found.binding == nil:
		err = n.createOwn(ctx, &rbacv1.RoleBinding{
			ObjectMeta: meta, Subjects: subjects,
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: key.Name},
		}, &rbacv1.RoleBinding{})
	case !bound:
		found.binding.Subjects = subjects
		err = n.Client.Update(ctx, found.binding)
	}
	if err != nil {
		return 0, fmt.Errorf("write RoleBinding %s: %w", key, err)
	}

	pause := max(staleRetry, time.Duration(len(pods))*pausePerPod)
	n.nextWrite.Set(key, time.Now().Add(pause), pause)
	n.Log.V(1).Info("rights changed", "role", key, "pods", len(pods))
	return 0, nil
}

// createOwn creates an object that the cache lacks. If the name is taken, it reads that object into
// other, to tell a late cache from an object that the cache will never show.
func (n *Namespaces) createOwn(ctx context.Context, object, other client.Object) error {
	key := client.ObjectKeyFromObject(object)
	err := n.Client.Create(ctx, object)
	if apierrors.IsAlreadyExists(err) && n.Live.Get(ctx, key, other) == nil &&
		other.GetLabels()[managedBy] != managedByValue {
		return &MissingError{
			Object: fmt.Sprintf("the Role %s with its RoleBinding", key),
			Remedy: "a Role or RoleBinding that podlease does not manage has this name: delete it",
		}
	}
	return err
}

func (n *Namespaces) deletePodRole(ctx context.Context, unused podRole) error {
	var objects []client.Object
	if unused.role != nil {
		objects = append(objects, unused.role)
	}
	if unused.binding != nil {
		objects = append(objects, unused.binding)
	}
	for _, o := range objects {
		err := n.Client.Delete(ctx, o, client.Preconditions{UID: new(o.GetUID())})
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("delete the unused %T %s: %w", o, client.ObjectKeyFromObject(o), err)
		}
	}
	return nil
}

// unbindNamespace takes the namespace's ServiceAccounts out of the RoleBinding SidecarRole, which
// covers all Pods, if a controller has created it. A pending account stays until it has its own Role.
// Nothing else would end that leak in a namespace that still has such a binding.
func (n *Namespaces) unbindNamespace(ctx context.Context, namespace string, pending map[string]bool) error {
	binding := &rbacv1.RoleBinding{}
	key := client.ObjectKey{Namespace: namespace, Name: SidecarRole}
	if err := n.OwnRBAC.Get(ctx, key, binding); err != nil {
		return client.IgnoreNotFound(err)
	}
	needed := slices.DeleteFunc(slices.Clone(binding.Subjects), func(s rbacv1.Subject) bool {
		return s.Kind == rbacv1.ServiceAccountKind && s.Namespace == namespace && !pending[s.Name]
	})
	if len(needed) == len(binding.Subjects) {
		return nil
	}
	return client.IgnoreNotFound(n.writeSubjects(ctx, key, binding, needed))
}
