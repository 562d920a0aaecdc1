package podsettings

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
)

const acceptAllowed = "names with commas, such as `hook/preStop-each-term,volume/data,container/migrate,service/web`"

// The app's preStop hook has two names.
const (
	// PreStopEachTerm is the name of the part. It lets podlease run the hook before each planned end, and
	// says that the app can start again in the same Pod afterwards.
	PreStopEachTerm = "hook/preStop-each-term"
	// PreStopByKubelet accepts the part too, but leaves the hook to the kubelet.
	PreStopByKubelet = "hook/preStop"
)

var partName = regexp.MustCompile(`^(address|container|device|hook|hostPort|service|volume)/[\w./-]+$`)

// IsPartName reports whether podlease.io/accept may have this name.
func IsPartName(name string) bool { return partName.MatchString(name) }

func checkAccept(v string) error {
	for _, name := range partNames(v) {
		if !IsPartName(name) {
			return errors.New("must be " + strings.ReplaceAll(acceptAllowed, "`", ""))
		}
	}
	return nil
}

// Accepted returns the names in podlease.io/accept.
func Accepted(given map[string]string) []string { return partNames(given[annotations.Accept]) }

// Accepts reports whether one of the names accepts a part.
func Accepts(names []string, part string) bool {
	byOtherName := part == PreStopEachTerm && slices.Contains(names, PreStopByKubelet)
	return slices.Contains(names, part) || byOtherName
}

func partNames(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
