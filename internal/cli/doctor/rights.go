package doctor

import (
	"context"
	"fmt"
	"net/http"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/podlease/podlease/internal/cli/cluster"
	"github.com/podlease/podlease/internal/cli/diagnosis"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// clusterRole is a ClusterRole of the chart, with one of its rights.
type clusterRole struct {
	name, purpose string
	right         authorizationv1.ResourceAttributes
}

var (
	sidecarRole = clusterRole{"podlease-sidecar", "publish its role", authorizationv1.ResourceAttributes{
		Verb: "patch", Resource: "pods", Subresource: "status",
	}}
	leasesRole = clusterRole{"podlease-sidecar-leases", "get a fencing token", authorizationv1.ResourceAttributes{
		Verb: "patch", Group: "coordination.k8s.io", Resource: "leases",
	}}
)

// rights asks the API server what the ServiceAccounts of the sidecars may do. It therefore also
// finds rights from other RoleBindings.
func (e *examination) rights(ctx context.Context) (success string, err error) {
	type grant struct {
		role               clusterRole
		namespace, account string
	}
	var wanted []grant
	// The right on Pods goes by name. One request for each account is enough: if the controller
	// has stopped listing Pods, the newest one is missing.
	newest := map[grant]*corev1.Pod{}
	add := func(g grant, pod *corev1.Pod) {
		other := newest[g]
		if other == nil {
			wanted = append(wanted, g)
		}
		if other == nil || other.CreationTimestamp.Before(&pod.CreationTimestamp) {
			newest[g] = pod
		}
	}

	for _, c := range e.members {
		status, injected := podview.ReadStatus(c.Annotations)
		if injected {
			add(grant{sidecarRole, c.Namespace, c.Spec.ServiceAccountName}, c.Pod)
		}
		if injected && status.Fencing == annotations.FencingKubernetes {
			add(grant{leasesRole, c.Namespace, c.Spec.ServiceAccountName}, c.Pod)
		}
	}

	allowed := make([]bool, len(wanted))
	err = forEach(ctx, len(wanted), func(ctx context.Context, i int) (err error) {
		g := wanted[i]
		right := g.role.right
		if g.role.name == sidecarRole.name {
			right.Name = newest[g].Name
		}
		if allowed[i], err = e.mayDo(ctx, g.namespace, g.account, right); err != nil {
			return fmt.Errorf("rights of ServiceAccount %s/%s: %w", g.namespace, g.account, err)
		}
		return nil
	})
	if err != nil {
		return "", err
	}

	for i, g := range wanted {
		if !allowed[i] && e.lasts(rightsMissing, g.namespace+"/"+newest[g].Name, true) {
			e.report(rightsMissing, diagnosis.Warning, fmt.Sprintf("check the controller and the Pod's events; "+
				"only with rbac.manage=false, run kubectl create rolebinding %[1]s --clusterrole %[1]s "+
				"--namespace %[2]s --serviceaccount %[2]s:%[3]s",
				g.role.name, g.namespace, g.account),
				"the ServiceAccount %s/%s lacks a right, so the sidecar of Pod %s cannot %s",
				g.namespace, g.account, newest[g].Name, g.role.purpose)
		}
	}

	if len(wanted) == 0 {
		return "", nil
	}
	return "the sidecars may publish their roles", nil
}

func (e *examination) mayDo(
	ctx context.Context, namespace, account string, right authorizationv1.ResourceAttributes,
) (bool, error) {
	right.Namespace = namespace
	review := &authorizationv1.LocalSubjectAccessReview{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace},
		Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + namespace + ":" + account,
			ResourceAttributes: &right,
			Groups: []string{
				"system:serviceaccounts", "system:serviceaccounts:" + namespace, "system:authenticated",
			},
		},
	}
	err := e.Request(http.MethodPost, cluster.LocalSubjectAccessReviews, namespace).Body(review).Do(ctx).Into(review)
	return review.Status.Allowed, err
}
