package injection

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// Names of podlease's volumes.
const (
	volumePrefix = "podlease-"
	tokenVolume  = volumePrefix + "token"
	infoVolume   = volumePrefix + "info"
	secretVolume = volumePrefix + "redis"
	toolVolume   = volumePrefix + "tool"
)

const (
	// tokenPath is where client-go reads the token. A mount at this path also prevents the
	// ServiceAccount admission plugin from adding another token.
	tokenPath  = "/var/run/secrets/kubernetes.io/serviceaccount" //nolint:gosec // a path, no credential
	infoPath   = "/etc/podlease/podinfo"
	secretPath = "/etc/podlease/redis" //nolint:gosec // a path, no credential
)

// safeToEvict lists the volumes that do not stop the cluster autoscaler from removing a node.
const safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"

func isPodleaseVolume(name string) bool {
	return slices.Contains([]string{tokenVolume, infoVolume, secretVolume, toolVolume}, name)
}

func (i *injector) mounts() []corev1.VolumeMount {
	out := []corev1.VolumeMount{
		{Name: tokenVolume, MountPath: tokenPath, ReadOnly: true},
		{Name: infoVolume, MountPath: infoPath, ReadOnly: true},
	}
	if i.hasSecret() {
		out = append(out, corev1.VolumeMount{Name: secretVolume, MountPath: secretPath, ReadOnly: true})
	}
	return out
}

// addVolumes adds podlease's volumes. It replaces existing ones in place, so that a second call
// changes nothing.
func (i *injector) addVolumes() {
	wanted := []corev1.Volume{token(), info()}
	if i.hasSecret() {
		wanted = append(wanted, i.secret())
	}
	if i.Exec {
		wanted = append(wanted, corev1.Volume{Name: toolVolume,
			VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
		i.allowEviction()
	}
	for _, v := range wanted {
		index := slices.IndexFunc(i.Pod.Spec.Volumes, func(o corev1.Volume) bool { return o.Name == v.Name })
		if index < 0 {
			i.Pod.Spec.Volumes = append(i.Pod.Spec.Volumes, v)
			continue
		}
		i.Pod.Spec.Volumes[index] = v
	}
}

// allowEviction lets the cluster autoscaler remove a Pod that has the tool's volume. It keeps the
// names that the annotation already has (kubernetes/autoscaler#3947).
func (i *injector) allowEviction() {
	names := strings.FieldsFunc(i.Pod.Annotations[safeToEvict], func(r rune) bool { return r == ',' })
	if !slices.Contains(names, toolVolume) {
		i.Pod.Annotations = with(i.Pod.Annotations, safeToEvict, strings.Join(append(names, toolVolume), ","))
	}
}

// token returns a volume that only the sidecar mounts. It works without automounting, and the app
// does not get the right to patch the Pod.
func token() corev1.Volume {
	var mode int32 = 0o644
	var seconds int64 = 3600
	return corev1.Volume{Name: tokenVolume, VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{
		DefaultMode: &mode,
		Sources: []corev1.VolumeProjection{
			{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{ExpirationSeconds: &seconds, Path: "token"}},
			{ConfigMap: &corev1.ConfigMapProjection{
				LocalObjectReference: corev1.LocalObjectReference{Name: "kube-root-ca.crt"},
				Items:                []corev1.KeyToPath{{Key: "ca.crt", Path: "ca.crt"}},
			}},
			{DownwardAPI: &corev1.DownwardAPIProjection{Items: []corev1.DownwardAPIVolumeFile{fileFrom("namespace",
				"metadata.namespace")}}},
		},
	}}}
}

func info() corev1.Volume {
	var mode int32 = 0o644
	return corev1.Volume{Name: infoVolume, VolumeSource: corev1.VolumeSource{DownwardAPI: &corev1.DownwardAPIVolumeSource{
		DefaultMode: &mode,
		Items: []corev1.DownwardAPIVolumeFile{fileFrom("annotations", "metadata.annotations"),
			fileFrom("labels", "metadata.labels")},
	}}}
}

func fileFrom(path, fieldPath string) corev1.DownwardAPIVolumeFile {
	return corev1.DownwardAPIVolumeFile{Path: path,
		FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: fieldPath}}
}

func (i *injector) secret() corev1.Volume {
	var mode int32 = 0o644
	return corev1.Volume{Name: secretVolume, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
		SecretName: podview.SecretName(i.Set.Quorum), DefaultMode: &mode,
	}}}
}
