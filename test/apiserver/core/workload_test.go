package core_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// workload is the Pods of one lock.
type workload []*pod

// deploy creates annotated Pods in a new namespace, and starts the sidecars that the webhook adds.
func deploy(ctx context.Context, name string, replicas int, annotations map[string]string) (w workload) {
	GinkgoHelper()
	Expect(objects.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})).To(Succeed())
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: name, Name: "default"}}
	Expect(objects.Create(ctx, account)).To(Succeed())
	annotations["podlease.io/lock"] = name + "/app" // in a cluster, the Pods' Deployment names the lock
	for n := range replicas {
		object := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: name, Name: fmt.Sprintf("%s-%d", name, n), Annotations: maps.Clone(annotations),
			},
			Spec: corev1.PodSpec{
				ServiceAccountName: account.Name,
				Containers:         []corev1.Container{{Name: "app", Image: "example.com/app:1"}},
			},
		}
		Eventually(ctx, objects.Create).WithArguments(object).Should(Succeed()) // a ReplicaSet tries again too
		w = append(w, run(ctx, object))
	}
	return w
}

// replaceAccount does what a Helm hook does, and waits until the API server refuses the Pods' tokens.
func (w workload) replaceAccount(ctx context.Context) {
	GinkgoHelper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: w[0].Namespace, Name: "default"}}
	Expect(objects.Delete(ctx, account.DeepCopy())).To(Succeed())
	Expect(objects.Create(ctx, account)).To(Succeed())
	for _, p := range w {
		review := &authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: p.token}}
		Eventually(ctx, admin.AuthenticationV1().TokenReviews().Create).WithArguments(review, metav1.CreateOptions{}).
			Should(HaveField("Status.Authenticated", false))
	}
}

// view names the Pods that show themselves as active, in each of the three ways.
type view struct{ Leading, Ready, Labelled []string }

func only(p *pod) view { return view{[]string{p.Name}, []string{p.Name}, []string{p.Name}} }

// view also fails the spec at once if two Pods lead.
func (w workload) view(ctx context.Context) (v view, err error) {
	var leader *pod
	for _, p := range w {
		stored, err := p.stored(ctx)
		if err != nil {
			return v, err
		}
		if p.passes(ctx, "/leader") {
			// The role may have moved between two requests, but not there and back between three.
			if leader != nil && leader.passes(ctx, "/leader") {
				return v, StopTrying(leader.Name + " and " + p.Name + " lead at once")
			}
			leader, v.Leading = p, append(v.Leading, p.Name)
		}
		if p.ready(ctx, stored) {
			v.Ready = append(v.Ready, p.Name)
		}
		if stored.Labels["podlease.io/role"] == "active" {
			v.Labelled = append(v.Labelled, p.Name)
			p.fencingToken, _ = strconv.ParseUint(stored.Annotations["podlease.io/fencing-token"], 10, 64)
		}
	}
	return v, nil
}

// awaitHolder waits until one Pod, and no other, leads, is Ready and has the label.
func (w workload) awaitHolder(ctx context.Context, except ...*pod) *pod {
	GinkgoHelper()
	allowed := map[string]*pod{}
	for _, p := range w {
		allowed[p.Name] = p
	}
	for _, p := range except {
		delete(allowed, p.Name)
	}
	var holder *pod
	Eventually(ctx, w.view).Should(Satisfy(func(v view) bool {
		holder = allowed[strings.Join(v.Leading, ",")]
		return holder != nil && slices.Equal(v.Ready, v.Leading) && slices.Equal(v.Labelled, v.Leading)
	}), "want one holder among %v", slices.Collect(maps.Keys(allowed)))
	return holder
}

// votesFor counts the Redis containers on which the lock's key names the Pod.
func votesFor(ctx context.Context, p *pod) (votes int) {
	key := "podlease:" + p.Annotations["podlease.io/lock"]
	for _, node := range redis {
		if strings.Contains(node.Client().Get(ctx, key).Val(), p.Name) {
			votes++
		}
	}
	return votes
}
