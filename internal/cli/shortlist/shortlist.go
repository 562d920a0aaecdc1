// Package shortlist keeps a list of names in a message short.
package shortlist

import (
	"fmt"
	"strings"
)

// Of lists at most limit names, and counts the others.
func Of(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
