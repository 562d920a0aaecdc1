package admission_test

import (
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// keepRevision stores the workload's present template, as Kubernetes' controller of its kind does.
func (s singleton) keepRevision(kind string) {
	GinkgoHelper()
	workload := &unstructured.Unstructured{}
	workload.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind(kind))
	Expect(objects.Get(s.ctx, client.ObjectKey{Namespace: s.namespace, Name: "orders"}, workload)).To(Succeed())
	text, err := json.Marshal(map[string]any{"spec": workload.Object["spec"]})
	Expect(err).NotTo(HaveOccurred())

	meta := metav1.ObjectMeta{
		Namespace: s.namespace, Name: "orders-1", Labels: map[string]string{"app": "orders"},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(workload, workload.GroupVersionKind())},
	}
	var revision client.Object = &appsv1.ControllerRevision{ObjectMeta: meta, Data: runtime.RawExtension{Raw: text}}
	if kind == "Deployment" {
		revision = &appsv1.ReplicaSet{ObjectMeta: meta}
		Expect(json.Unmarshal(text, revision)).To(Succeed())
	}
	Expect(objects.Create(s.ctx, revision)).To(Succeed())
}

var _ = DescribeTable("A workload returns to a hostPort that one of its revisions has forwarded, and to no other",
	func(ctx SpecContext, kind string) {
		with := func(mode, hostPort string) draft {
			return orders(kind).keys("mode: " + mode).app("ports: [{name: smtp, containerPort: 2525, " + hostPort + "}]")
		}
		const hides = "hostPort 25 keeps the addresses of its clients"
		server, cured := with("server", "hostPort: 25"), with("server", "")
		s := among(ctx, server.meta(restored))
		s.keepRevision(kind)

		for _, remedy := range []draft{with("worker", "hostPort: 25"), cured} {
			Expect(s.put(remedy)).To(Succeed())
			Expect(s.put(with("server", "hostPort: 26"))).To(refusal("hostPort 26 keeps"))
			Expect(s.put(server)).To(Succeed())
			Expect(s.warnings.String()).To(ContainSubstring(hides))
		}

		By("the revisions of a deleted namesake do not count")
		namesake := &unstructured.Unstructured{}
		namesake.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind(kind))
		namesake.SetNamespace(s.namespace)
		namesake.SetName("orders")
		Expect(objects.Delete(ctx, namesake)).To(Succeed())
		Expect(s.put(cured)).To(Succeed())
		Expect(s.put(server)).To(refusal(hides))
	},
	Entry(nil, "Deployment"), Entry(nil, "StatefulSet"), Entry(nil, "DaemonSet"),
)
