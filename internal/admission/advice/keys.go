package advice

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/podlease/podlease/internal/admission/podplan"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/podsettings"
)

// This file finds settings that have no effect, because of their key or their place.

// decisiveKeys decide which apps exclude each other.
var decisiveKeys = []string{annotations.Mode, annotations.Lock, annotations.AppContainer}

// place is one map of annotations or labels in a workload.
type place struct {
	path *field.Path
	keys map[string]string
}

func (w Workload) places() []place {
	own, template := field.NewPath("metadata"), w.Path.Child("metadata")
	places := []place{
		{own.Child("annotations"), w.Object.GetAnnotations()}, {own.Child("labels"), w.Object.GetLabels()},
		{template.Child("annotations"), w.Template.Annotations}, {template.Child("labels"), w.Template.Labels},
	}
	if w.CronJob != nil {
		job, path := w.CronJob.JobTemplate, field.NewPath("spec", "jobTemplate", "metadata")
		places = append(places, place{path.Child("annotations"), job.Annotations}, place{path.Child("labels"), job.Labels})
	}
	return places
}

// lacks reports whether the Pod template lacks an annotation that would have an effect there.
func (w Workload) lacks(key string) bool {
	_, has := w.Template.Annotations[key]
	declines := w.Template.Annotations[annotations.Inject] == annotations.False ||
		w.Template.Labels[annotations.Inject] == annotations.False
	return !has && !declines && (key == annotations.Mode || w.WantsSidecar())
}

// mostIgnoredKeys bounds the work for a review with thousands of misspelled keys.
const mostIgnoredKeys = 20

// ignoredKeys finds a decisive key that is misspelled, or is no annotation of the Pod template.
func (w Workload) ignoredKeys(c Cluster) (out []podplan.Finding) {
	keys := decisiveKeys
	if !w.WantsSidecar() && w.Mode == "" { // then the other keys have no effect in any place
		keys = []string{annotations.Mode}
	}
	right := w.Path.Child("metadata", "annotations")
	for _, p := range w.places() {
		for _, name := range slices.Sorted(maps.Keys(p.keys)) {
			if len(out) == mostIgnoredKeys {
				return out
			}
			key, at := podsettings.Meant(name, keys...), p.path.Key(name).String()
			if key == "" || name == c.roleLabel() || at == right.Key(key).String() {
				continue
			}
			remedy := fmt.Sprintf("write it as %s under %s", key, right)
			if name == key {
				remedy = fmt.Sprintf("put it under %s", right)
			}
			out = append(out, about(at, !w.lacks(key), found(remedy, "%s has no effect in %s", name, p.path))...)
		}
	}
	return out
}

// misplaced finds the other settings outside the Pod template, which have no effect (istio/istio#3664).
// It accepts a setting that the template has too, because many charts annotate both.
func (w Workload) misplaced(Cluster) []podplan.Finding {
	outside := []map[string]string{w.Object.GetAnnotations()}
	if w.CronJob != nil {
		outside = append(outside, w.CronJob.JobTemplate.Annotations)
	}
	var keys []string
	for _, k := range podsettings.Keys() {
		differs := func(written map[string]string) bool {
			v, set := written[k.Name]
			inTemplate := v == w.Template.Annotations[k.Name] || v == w.Template.Labels[k.Name]
			return set && !inTemplate
		}
		isIgnoredKey := slices.Contains(decisiveKeys, k.Name) && w.lacks(k.Name)
		if k.Author != podsettings.Podlease && !isIgnoredKey && slices.ContainsFunc(outside, differs) {
			keys = append(keys, k.Name)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return found(fmt.Sprintf("put it under %s.metadata.annotations", w.Path),
		"%s has no effect on the %s itself", strings.Join(keys, ", "), w.Kind)
}
