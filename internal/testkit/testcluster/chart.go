package testcluster

import "fmt"

// Namespace is the namespace of podlease's own Helm release.
const Namespace = "podlease-system"

// UpgradeArgs returns the arguments with which helm upgrades podlease to this chart.
func UpgradeArgs(chart string, flags ...string) []string {
	return append([]string{"upgrade", "podlease", chart, "--namespace", Namespace}, flags...)
}

// InstallArgs is like [UpgradeArgs], but helm installs podlease if it is missing.
func InstallArgs(chart string, flags ...string) []string {
	return append(UpgradeArgs(chart, "--install", "--create-namespace"), flags...)
}

// ImageTags returns the values that give podlease's three images this tag, for --set-string.
func ImageTags(tag string) string {
	return fmt.Sprintf("image.tag=%s,sidecar.image.tag=%[1]s,tool.image.tag=%[1]s", tag)
}
