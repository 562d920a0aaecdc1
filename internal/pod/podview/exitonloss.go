package podview

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// ExitOnLossFlag makes podlease exec exit with code 42 when a term ends, and not start its command again.
const ExitOnLossFlag = "--on-loss=exit"

// OnLossVariable sets --on-loss of the container's podlease exec. Only users set it.
const OnLossVariable = "PODLEASE_ON_LOSS"

// ExitsOnLoss reports whether the Pod's podlease exec has [ExitOnLossFlag], or the same value in [OnLossVariable].
func ExitsOnLoss(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
		words := slices.Concat(c.Command, c.Args) // another webhook may have moved the command
		start := slices.Index(words, ToolPath)
		if start < 0 {
			return false
		}
		words = words[start:]
		flag := slices.Index(words, ExitOnLossFlag)
		hasFlag := flag >= 0 && flag < slices.Index(words, "--")
		return hasFlag || slices.Contains(c.Env, corev1.EnvVar{Name: OnLossVariable, Value: "exit"})
	})
}
