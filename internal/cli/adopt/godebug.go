package adopt

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/lease/variables"
	"github.com/podlease/podlease/internal/pod/podview"
)

// warnAboutGODEBUG finds a GODEBUG that can end podlease exec or its probes. It is no blocker: the Go
// version of the installation is unknown, and the app would lose a value that is moved before the steps.
func (p *planner) warnAboutGODEBUG(injected *corev1.Pod) {
	isTool := func(m corev1.VolumeMount) bool { return m.MountPath == podview.ToolDir }
	for _, c := range injected.Spec.Containers {
		values := p.godebugOf(c)
		fatal := slices.IndexFunc(values, endsGoProgram)
		if fatal >= 0 && slices.ContainsFunc(c.VolumeMounts, isTool) {
			p.warn(`container %q has GODEBUG=%s, which can crash podlease exec at its start: `+
				`together with the annotations, set %s to that value in the container's env, and GODEBUG to ""`,
				c.Name, values[fatal], variables.AppGODEBUG)
		}
	}
}

// godebugOf returns the container's own GODEBUG, or else that of the app's image on each architecture.
func (p *planner) godebugOf(c corev1.Container) (values []string) {
	for _, own := range slices.Backward(c.Env) { // the last one counts
		if own.Name == "GODEBUG" {
			return []string{own.Value}
		}
	}
	if p.today.App == nil || c.Image != p.today.App.Image {
		return nil
	}
	for _, config := range p.Image {
		for _, entry := range config.Env {
			if value, found := strings.CutPrefix(entry, "GODEBUG="); found {
				values = append(values, value)
			}
		}
	}
	return values
}

// removedSettings end a program that was built with Go 1.27 or later (https://go.dev/doc/godebug).
var removedSettings = []string{
	"asynctimerchan=1", "asynctimerchan=2", "gotypesalias=0", "tls10server=1", "tls3des=1", "tlskyber=0",
	"tlsrsakex=1", "tlsunsafeekm=1", "x509keypairleaf=0", "x509sha1=1",
}

// endsGoProgram reports whether Go's runtime may reject a value of GODEBUG. Red Hat's Go has a FIPS
// mode that the usual one lacks.
func endsGoProgram(godebug string) bool {
	return slices.ContainsFunc(strings.Split(godebug, ","), func(setting string) bool {
		if mode, found := strings.CutPrefix(setting, "fips140="); found {
			return !slices.Contains([]string{"", "off", "on", "only", "debug"}, mode)
		}
		return slices.Contains(removedSettings, setting)
	})
}
