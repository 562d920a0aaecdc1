package podsettings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/podlease/podlease/internal/pod/annotations"
)

const (
	// maxUnknown is how many warnings about unknown keys a Pod gets.
	maxUnknown = 10
	// maxKey is more than the length of any key with podlease's prefix that Kubernetes stores. The
	// webhook gets keys before Kubernetes checks them.
	maxKey = 100
)

// Unknown returns a warning for each key that has podlease's prefix and is unknown, and for each
// setting that is a label and must be an annotation. It returns at most [maxUnknown] warnings.
func Unknown(m Metadata, inst Installation) []string {
	var out []string
	add := func(keys map[string]string, warning func(name string) string) {
		for _, name := range slices.Sorted(maps.Keys(keys)) {
			if len(out) == maxUnknown {
				return
			}
			if w := warning(name); w != "" {
				out = append(out, w)
			}
		}
	}
	add(m.Annotations, unknownAnnotation)
	add(m.Labels, func(name string) string { return unknownLabel(name, inst.RoleLabel) })
	return out
}

func unknownAnnotation(name string) string {
	if _, known := Find(name); known || !strings.HasPrefix(name, annotations.Prefix) {
		return ""
	}
	return unknown("annotation", name)
}

func unknownLabel(name, roleLabel string) string {
	if !strings.HasPrefix(name, annotations.Prefix) || name == roleLabel {
		return ""
	}
	switch k, known := Find(name); {
	case known && k.Label:
		return ""
	case known:
		return fmt.Sprintf("label %s does nothing: write it as an annotation", name)
	}
	return unknown("label", name)
}

func unknown(kind, name string) string {
	if len(name) > maxKey {
		return fmt.Sprintf("%s %s... is too long: it has %d bytes", kind, strings.ToValidUTF8(name[:maxKey], ""), len(name))
	}
	return fmt.Sprintf("%s %s is not known to podlease: did you mean %s?", kind, name, Nearest(name))
}

// Nearest returns the most similar key that users write.
func Nearest(name string) string {
	best := annotations.Inject
	least := len(name) + len(annotations.Inject)
	for _, k := range table {
		if k.Author == Podlease {
			continue
		}
		if d := levenshtein.ComputeDistance(strings.ToLower(name), k.Name); d < least {
			best = k.Name
			least = d
		}
	}
	return best
}
