package injection

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/variables"
)

func hasVariable(env []corev1.EnvVar, name string) bool {
	return slices.ContainsFunc(env, func(e corev1.EnvVar) bool { return e.Name == name })
}

// defaultVariable adds a variable, unless the user or an earlier call of the webhook has set it.
func defaultVariable(c *corev1.Container, name, value string) {
	if !hasVariable(c.Env, name) {
		c.Env = append(c.Env, corev1.EnvVar{Name: name, Value: value})
	}
}

// defaultPodIP does the same for the variable with the Pod's address.
func defaultPodIP(c *corev1.Container) {
	if !hasVariable(c.Env, variables.PodIP) {
		c.Env = append(c.Env, podIP())
	}
}

func fromField(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{
		FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: path},
	}}
}

// podIP sets --pod-ip of the sidecar and of podlease exec probe.
func podIP() corev1.EnvVar { return fromField(variables.PodIP, "status.podIP") }

// escape keeps a text unchanged where the kubelet expands $(NAME).
func escape(s string) string { return strings.ReplaceAll(s, "$", "$$") }
