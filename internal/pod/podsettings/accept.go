package podsettings

import (
	"errors"
	"regexp"
	"strings"

	"github.com/podlease/podlease/internal/pod/annotations"
)

const acceptAllowed = "names with commas, such as `hook/preStop,volume/data,container/migrate,service/web`"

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

func partNames(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
