package upgrade_test

import (
	"context"
	"regexp"
	"strings"

	"github.com/podlease/podlease/internal/pod/podsettings"

	. "github.com/onsi/gomega"
)

var (
	// Each release generates annotations.md from the table that its webhook validates with.
	annotationRow = regexp.MustCompile("(?m)^\\| `(podlease.io/[a-z-]+)` \\|(?:[^|\n]*\\| ([^|\n]*)\\|.*\\|)?")
	// allowedValue matches the words of a list, and the ends of a range.
	allowedValue = regexp.MustCompile("(?:^|, |or |from |to |least )`([\\w.-]+)`")
)

// annotationBreaks gives the released keys and their allowed values to today's validation. It also
// looks for all other keys in the code, such as those of conditions and Secrets.
func annotationBreaks(ctx context.Context, old, now *version) []string {
	const anyKey = `^podlease\.io/[a-z-]+$`
	breaks := lost(constants(old.code(ctx), anyKey), constants(now.code(ctx), anyKey))
	tried := 0
	for _, row := range annotationRow.FindAllStringSubmatch(string(old.read(ctx, "docs/reference/annotations.md")), -1) {
		key, known := podsettings.Find(row[1])
		if !known {
			breaks = append(breaks, row[1]+" is unknown to the webhook")
			continue
		}
		allowed, _, _ := strings.Cut(row[2], "; numbers from") // these are parts of a value
		for _, value := range allowedValue.FindAllStringSubmatch(strings.TrimSpace(allowed), -1) {
			if tried++; key.Check(value[1]) != nil {
				breaks = append(breaks, row[1]+": "+value[1]+" is refused")
			}
		}
	}
	Expect(tried).NotTo(BeZero(), "the test cannot read annotations.md")
	return breaks
}
