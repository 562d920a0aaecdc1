package tenants

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Names of the ClusterRoles of sidecars, and of the RoleBindings in the namespaces of injected
// Pods. podlease never binds these roles for the whole cluster. Only users bind SidecarRole, in
// place of the Roles of grantPods.
const (
	SidecarRole = "podlease-sidecar"
	LeasesRole  = "podlease-sidecar-leases"
)

// bind gives the ServiceAccounts of the Pods the role in their namespace. It removes a
// ServiceAccount without Pods when the grace period is over. It returns the time until the next
// removal.
func (n *Namespaces) bind(ctx context.Context, namespace, role string, pods []injectedPod) (time.Duration, error) {
	byAccount := podsByAccount(pods)
	binding := &rbacv1.RoleBinding{}
	key := types.NamespacedName{Namespace: namespace, Name: role}
	err := n.Bindings[role].Get(ctx, key, binding)
	exists := err == nil
	if err != nil && !apierrors.IsNotFound(err) {
		return 0, fmt.Errorf("read RoleBinding %s: %w", key, err)
	}

	var lacking []string
	for _, account := range slices.Sorted(maps.Keys(byAccount)) {
		if !exists || !grants(binding, namespace, account) {
			lacking = append(lacking, account)
		}
	}

	otherRole := exists && (binding.RoleRef.Kind != "ClusterRole" || binding.RoleRef.Name != role)
	if n.OwnRBAC != nil && !otherRole {
		wait, err := n.writeBinding(ctx, key, binding, byAccount, lacking)
		return n.reportRefusal(pods, wait, err)
	}

	// The controller may not write this binding, so a user must correct it.
	for _, account := range lacking {
		missing := missingBinding(key, account, exists)
		if otherRole {
			missing.Remedy = fmt.Sprintf("a RoleBinding for %s %q has this name: delete that RoleBinding",
				binding.RoleRef.Kind, binding.RoleRef.Name)
		}
		n.report(byAccount[account], missing)
	}
	return 0, nil
}

func podsByAccount(pods []injectedPod) map[string][]injectedPod {
	byAccount := map[string][]injectedPod{}
	for _, p := range pods {
		byAccount[p.Spec.ServiceAccountName] = append(byAccount[p.Spec.ServiceAccountName], p)
	}
	return byAccount
}

func missingBinding(key types.NamespacedName, account string, exists bool) *MissingError {
	command := "create rolebinding %[1]s --clusterrole %[1]s"
	if exists {
		command = "set subject rolebinding %[1]s"
	}
	return &MissingError{
		Object: fmt.Sprintf("the RoleBinding %s with ServiceAccount %q and ClusterRole %q", key, account, key.Name),
		Remedy: fmt.Sprintf("run kubectl "+command+" --namespace %[2]s --serviceaccount %[2]s:%[3]s, "+
			"or set rbac.manage=true in the chart", key.Name, key.Namespace, account),
	}
}

// writeBinding adds the missing ServiceAccounts, and removes the ServiceAccounts that no Pod uses.
func (n *Namespaces) writeBinding(ctx context.Context, key types.NamespacedName, binding *rbacv1.RoleBinding,
	byAccount map[string][]injectedPod, lacking []string) (time.Duration, error) {
	needed, wait := n.neededSubjects(key, binding, byAccount)
	if len(lacking) == 0 && len(needed) == len(binding.Subjects) {
		return wait, nil
	}

	for _, account := range lacking {
		needed = append(needed, rbacv1.Subject{Kind: rbacv1.ServiceAccountKind, Namespace: key.Namespace, Name: account})
	}
	return wait, n.writeSubjects(ctx, key, binding, needed)
}

// writeSubjects creates or changes the RoleBinding of a ClusterRole. It deletes a binding without
// subjects.
func (n *Namespaces) writeSubjects(ctx context.Context, key types.NamespacedName, binding *rbacv1.RoleBinding,
	subjects []rbacv1.Subject) error {
	exists := binding.ResourceVersion != ""
	binding.Subjects = subjects

	var err error
	switch {
	case len(subjects) == 0:
		err = n.Client.Delete(ctx, binding,
			client.Preconditions{UID: &binding.UID, ResourceVersion: &binding.ResourceVersion})
	case exists:
		err = n.Client.Update(ctx, binding)
	default:
		binding.ObjectMeta = metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Labels: OwnLabels()}
		binding.RoleRef = rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: key.Name}
		err = n.Client.Create(ctx, binding)
	}
	if err != nil {
		return fmt.Errorf("write the ServiceAccounts of RoleBinding %s: %w", key, err)
	}

	n.Log.Info("rights changed", "roleBinding", key, "subjects", len(subjects))
	return nil
}

// neededSubjects returns the subjects that the binding must keep. If a user created the binding, it
// keeps all subjects.
func (n *Namespaces) neededSubjects(key types.NamespacedName, binding *rbacv1.RoleBinding,
	byAccount map[string][]injectedPod) (needed []rbacv1.Subject, wait time.Duration) {
	if binding.Labels[managedBy] != managedByValue {
		return binding.Subjects, 0
	}
	for _, s := range binding.Subjects {
		object := fmt.Sprintf("%s %s %s", key, s.Kind, s.Name)
		if s.Kind != rbacv1.ServiceAccountKind || s.Namespace != key.Namespace || len(byAccount[s.Name]) > 0 {
			n.grace.used(object)
			needed = append(needed, s)
			continue
		}
		if left := n.grace.unused(object); left > 0 {
			needed = append(needed, s)
			wait = soonest(wait, left)
		}
	}
	return needed, wait
}

// grants reports whether a binding gives its role to the ServiceAccount, by name or through a
// group.
func grants(b *rbacv1.RoleBinding, namespace, account string) bool {
	if b.RoleRef.Kind != "ClusterRole" || b.RoleRef.Name != b.Name {
		return false
	}
	return slices.ContainsFunc(b.Subjects, func(s rbacv1.Subject) bool {
		switch s.Kind {
		case rbacv1.ServiceAccountKind:
			return s.Name == account && (s.Namespace == namespace || s.Namespace == "")
		case rbacv1.GroupKind:
			return s.Name == "system:serviceaccounts" || s.Name == "system:serviceaccounts:"+namespace
		}
		return false
	})
}
