package injection

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// The kubelet starts init containers one after the other. It notices the start or the exit of one,
// and runs a startup probe, only once a second. But it goes on as soon as a postStart hook has ended.

// startQuickly makes the sidecar copy podlease exec, and replaces its startup probe with a hook. After
// a failed hook, a busy kubelet may still start the app's container. So this is only for podlease exec,
// which starts no command without a permit.
func startQuickly(sidecar *corev1.Container) {
	sidecar.Args = append(sidecar.Args, "--install-exec="+podview.ToolPath)
	sidecar.VolumeMounts = append(sidecar.VolumeMounts, corev1.VolumeMount{Name: toolVolume, MountPath: podview.ToolDir})
	sidecar.StartupProbe = nil
	sidecar.Lifecycle.PostStart = &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: []string{program, "await"}}}
}
