package roles

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/podlease/podlease/internal/controller/conflicts"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/pauses"
)

func TestEachReasonForAPauseEndsByItself(t *testing.T) {
	const borrowed = "conflict=shop/b paused=true saved-paused="
	for name, c := range map[string]struct {
		lockPaused, conflict, oldSidecar bool
		before, after                    string
	}{
		"the webhook missed the Pod": {lockPaused: true, after: "paused=true lock-paused=true"},
		"a second pause":             {lockPaused: true, before: "paused=false", after: "paused=true lock-paused=true"},
		"a user resumed one Pod": {lockPaused: true,
			before: "paused=false lock-paused=true", after: "paused=false lock-paused=true"},
		"resume missed the Pod": {before: "paused=true lock-paused=true", after: "paused=false"},
		"a user paused one Pod": {before: "paused=true", after: "paused=true"},

		"a conflict begins": {conflict: true, after: "conflict=shop/b"},
		"a conflict outlasts the pause of the lock": {conflict: true,
			before: "conflict=shop/b paused=true lock-paused=true", after: "conflict=shop/b paused=false"},
		"a user's pause outlasts a conflict": {before: "conflict=shop/b paused=true", after: "paused=true"},

		"old sidecar: a conflict begins": {conflict: true, oldSidecar: true, after: borrowed + "false"},
		"old sidecar: a conflict begins in a user's pause": {conflict: true, oldSidecar: true,
			before: "paused=true", after: borrowed + "true"},
		"old sidecar: a user resumes it in a conflict": {conflict: true, oldSidecar: true,
			before: "conflict=shop/b paused=false saved-paused=true", after: borrowed + "false"},
		"old sidecar: a conflict outlasts the pause of the lock": {conflict: true, oldSidecar: true,
			before: borrowed + "true lock-paused=true", after: borrowed + "false"},
		"old sidecar: the lock is paused as a conflict ends": {lockPaused: true, oldSidecar: true,
			before: borrowed + "false", after: "paused=true lock-paused=true"},
		"old sidecar: a user's pause outlasts a conflict": {oldSidecar: true,
			before: borrowed + "true", after: "paused=true"},
		"the conflict of an old controller ends": {oldSidecar: true,
			before: "conflict=shop/b paused=true", after: "paused=false"},
		"the conflict of an old controller ends in the pause of the lock": {lockPaused: true, oldSidecar: true,
			before: "conflict=shop/b paused=true lock-paused=true", after: "paused=true lock-paused=true"},
	} {
		sidecar := annotated(annotations.Status, fmt.Sprintf(`{"lock":"shop/orders","conflict":%v}`, !c.oldSidecar))
		pod, want := podNamed("a", sidecar, having(c.before)), podNamed("a", sidecar, having(c.after))
		s := situation{pods: cached(t, pod), lockPaused: &c.lockPaused}
		if c.conflict {
			s.rivals = conflicts.Rivals{s.pods[0]: podNamed("b")}
		}
		applyTo(pod, s.writes()[0].whole().annotations)
		delete(pod.Annotations, annotations.Nudge)
		if !maps.Equal(pod.Annotations, want.Annotations) {
			t.Errorf("%s: %v, want %v", name, pod.Annotations, want.Annotations)
		}
	}
}

func TestOnlyAConflictPausesTheHolderBeforeItsStandbys(t *testing.T) {
	pods := cached(t, podNamed("holder", active("1")), podNamed("standby"))
	s := situation{pods: pods, roleLabel: annotations.Role, lockPaused: new(true)}
	for _, conflict := range []bool{false, true} {
		if conflict {
			s.rivals = conflicts.Rivals{pods[0]: podNamed("other")}
		}
		w := s.writes()
		if w[0].pod.Name != "standby" || w[0].annotations[annotations.Paused] != annotations.True ||
			(w[1].annotations[annotations.Paused] == annotations.True) != conflict ||
			w[1].whole().annotations[annotations.Paused] != annotations.True {
			t.Errorf("conflict = %v: %+v", conflict, w)
		}
	}
}

func TestTrimPausesMakesLargeRecordsSmall(t *testing.T) {
	record := &corev1.ConfigMap{Data: map[string]string{}}
	for n := range 5000 {
		record.Data[pauses.Key(strconv.Itoa(n))] = strings.Repeat("x", 200)
	}
	trimmed, err := TrimPauses(record)
	if text, _ := json.Marshal(trimmed); err != nil || len(text) > 32<<10 {
		t.Errorf("%d bytes are cached, %v", len(text), err)
	}
}
