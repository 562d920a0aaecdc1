package plaintext

import (
	"fmt"
	"strings"
)

// Some lists at most limit names, and counts the others.
func Some(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
}
