package admission_test

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

var _ = DescribeTable("A standby's claim is checked at apply",
	func(ctx SpecContext, mode corev1.PersistentVolumeAccessMode, want OmegaMatcher) {
		ns, p := namespace(ctx), pod("on-loss", "exec")
		if mode != "" {
			Expect(admin.CoreV1().PersistentVolumeClaims(ns).Create(ctx, &corev1.PersistentVolumeClaim{
				ObjectMeta: in(ns, "files"), Spec: corev1.PersistentVolumeClaimSpec{
					AccessModes: []corev1.PersistentVolumeAccessMode{mode},
					Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{"storage": resource.MustParse("1")}},
				},
			}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		}
		p.Labels = map[string]string{"app": "web"}
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "files"},
		}})
		c, w := withWarnings()
		Expect(c.AppsV1().Deployments(ns).Create(ctx, &appsv1.Deployment{
			ObjectMeta: in(ns, "web"), Spec: appsv1.DeploymentSpec{
				Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: p.Labels},
				Template: corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec},
			},
		}, metav1.CreateOptions{})).Error().NotTo(HaveOccurred())
		Expect(w.String()).To(want)
	},
	Entry("ReadWriteMany", corev1.ReadWriteMany, Not(ContainSubstring("volume/data"))),
	Entry("ReadWriteOnce", corev1.ReadWriteOnce, ContainSubstring("volume/data: claim files is ReadWriteOnce")),
	Entry("no claim yet", corev1.PersistentVolumeAccessMode(""), ContainSubstring("does not see claim files")),
)
