package injection

import (
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podview"
)

// markCopy keeps a copy of an injected Pod from contending, because no Service or workload knows the
// copy. kubectl debug --copy-to keeps the spec, drops the owner, and keeps labels and annotations
// depending on its version and flags. The webhook never sees a copy without both: its sidecar
// notices by itself that they are missing.
func (i *injector) markCopy() {
	if !isCopy(i.Pod) || i.Pod.Annotations[annotations.Copy] == annotations.CopyContend {
		return
	}
	i.Pod.Annotations = with(i.Pod.Annotations, annotations.Copy, annotations.CopyStandby)
	i.Warn("this Pod is a copy of another one, so it does not contend for lock %s: "+
		"to let it contend, set the annotation %s: %q", i.Lock, annotations.Copy, annotations.CopyContend)
}

// isCopy reports whether the Pod has the status of another Pod. A Pod has its own status in a
// second call of the webhook, and after a restore from a backup.
func isCopy(pod *corev1.Pod) bool {
	status, injected := podview.ReadStatus(pod.Annotations)
	switch {
	case !injected || podview.Owner(pod) != nil:
		return false
	case pod.Labels[annotations.Injected] == "": // the copy has kept the annotations, but not the labels
		return true
	}
	ownStatus := status.Pod == podview.NameOf(pod) || generatedFrom(status.Pod, pod.Name)
	return status.Pod != "" && !ownStatus
}

// The API server shortens a generateName to this length, and adds such a suffix.
const maxGenerateName = 58

var generatedSuffix = regexp.MustCompile(`^[bcdfghjklmnpqrstvwxz2456789]{5}$`)

func generatedFrom(generateName, name string) bool {
	suffix, ok := strings.CutPrefix(name, generateName[:min(len(generateName), maxGenerateName)])
	return ok && generatedSuffix.MatchString(suffix)
}
