package injection

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/podview"
)

// The API server calls the webhook again after another webhook has changed the Pod. A copied or
// restored Pod also has podlease's containers already, perhaps with old settings. To tell a change
// from an old setting, each call records a checksum of the fields that it wanted. A field keeps its
// value only if podlease still wants for it what it wanted before.

// variablePrefix begins the names of the variables that configure podlease's programs.
const variablePrefix = "PODLEASE_"

// checksums has the records of the earlier call for this Pod, and of this call.
type checksums struct{ earlier, now []string }

// keepChanges copies into wanted what other webhooks have changed in the Pod's containers of the
// same names. It returns the record for the next call.
func keepChanges(pod *corev1.Pod, wanted []corev1.Container) (written string) {
	var sums checksums
	if status, _ := podview.ReadStatus(pod.Annotations); status.Pod == podview.NameOf(pod) {
		sums.earlier = strings.Fields(status.Written)
	}
	for n, want := range wanted {
		have := want
		if c := podview.Named(pod.Spec.InitContainers, want.Name); c != nil {
			have = *c
		}
		wanted[n] = sums.merge(have, want)
		if !have.Resources.Limits.Memory().Equal(*want.Resources.Limits.Memory()) {
			followMemoryLimit(&wanted[n])
		}
	}
	return strings.Join(sums.now, " ")
}

// merge returns want with the changes that other webhooks have made in have. It never copies the
// command, the arguments, the ports, the hooks or the restart rules, because they decide whether
// the Pod is guarded.
func (s *checksums) merge(have, want corev1.Container) corev1.Container {
	c := want
	name := want.Name
	keep(s, name+" image", &c.Image, have.Image)
	keep(s, name+" pull policy", &c.ImagePullPolicy, have.ImagePullPolicy)
	keep(s, name+" resources", &c.Resources, have.Resources)
	keep(s, name+" security", &c.SecurityContext, have.SecurityContext)
	s.keepProbe(name+" startup", want, &c.StartupProbe, have.StartupProbe)
	s.keepProbe(name+" readiness", want, &c.ReadinessProbe, have.ReadinessProbe)
	s.keepProbe(name+" liveness", want, &c.LivenessProbe, have.LivenessProbe)
	c.Env = withOtherVariables(want.Env, have.Env, recordWanted(s, name+" variables", want.Env))
	c.VolumeMounts = withOtherMounts(want.VolumeMounts, have.VolumeMounts)
	c.ResizePolicy = have.ResizePolicy
	if len(s.earlier) > 0 { // the webhook has seen this very Pod before
		c.EnvFrom = have.EnvFrom
		c.VolumeDevices = have.VolumeDevices
		c.WorkingDir = have.WorkingDir
		c.TerminationMessagePath = have.TerminationMessagePath
		c.TerminationMessagePolicy = have.TerminationMessagePolicy
	}
	return c
}

// recordWanted records the wanted value of a field, and reports whether the earlier call wanted the
// same.
func recordWanted[T any](s *checksums, field string, want T) bool {
	sum := fmt.Sprintf("%x", crc32.ChecksumIEEE(append(mustJSON(want), field...)))
	s.now = append(s.now, sum)
	return slices.Contains(s.earlier, sum)
}

// keep replaces want by the Pod's present value, unless podlease's settings for the field have changed.
func keep[T any](s *checksums, field string, want *T, have T) {
	unchanged := recordWanted(s, field, *want)
	if unchanged {
		*want = have
	}
}

// keepProbe keeps a rewritten probe of c. It undoes the removal or addition of a probe, because the
// annotations readiness and on-loss depend on which probes exist.
func (s *checksums) keepProbe(field string, c corev1.Container, want **corev1.Probe, have *corev1.Probe) {
	if *want == nil {
		return
	}
	// A rewritten probe has the number of the port, so it is stale if that number changes.
	unchanged := recordWanted(s, field+string(mustJSON(c.Ports)), *want)
	if unchanged && have != nil {
		*want = have
	}
}

// withOtherVariables adds the Pod's present variables to the wanted ones. If the settings have
// changed, it omits the variables of podlease's programs, which may be left over from the old
// settings.
func withOtherVariables(want, have []corev1.EnvVar, sameSettings bool) []corev1.EnvVar {
	for _, e := range have {
		leftOver := !sameSettings && strings.HasPrefix(e.Name, variablePrefix)
		if !leftOver && !hasVariable(want, e.Name) {
			want = append(want, e)
		}
	}
	return want
}

func withOtherMounts(want, have []corev1.VolumeMount) []corev1.VolumeMount {
	for _, m := range have {
		pathTaken := slices.ContainsFunc(want, func(o corev1.VolumeMount) bool { return o.MountPath == m.MountPath })
		if !pathTaken && !isPodleaseVolume(m.Name) {
			want = append(want, m)
		}
	}
	return want
}

func mustJSON[T any](value T) []byte {
	raw, err := json.Marshal(value)
	if err != nil {
		panic(err) // cannot happen: the types of the Kubernetes API are made for JSON
	}
	return raw
}
