package settings

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

var days = regexp.MustCompile(`^(\d+(?:\.\d+)?)d`)

// ParseDuration is [time.ParseDuration] with days of 24 hours at the start, as in 7d and 1d12h.
func ParseDuration(s string) (time.Duration, error) {
	s = strings.TrimSpace(s)
	if m := days.FindStringSubmatch(s); m != nil {
		n, err := strconv.ParseFloat(m[1], 64)
		if err != nil {
			return 0, err
		}
		s = strconv.FormatFloat(24*n, 'f', -1, 64) + "h" + s[len(m[0]):]
	}
	return time.ParseDuration(s)
}
