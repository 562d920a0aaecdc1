package podsettings

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/podlease/podlease/internal/base/signals"
	"github.com/podlease/podlease/internal/lease/timing"
	"github.com/podlease/podlease/internal/pod/annotations"
	"github.com/podlease/podlease/internal/pod/probe"
)

const (
	maxLockLength = 200
	// maxDuration keeps calculations with durations far from an overflow.
	maxDuration = 24 * time.Hour
	// maxValue bounds the length of a value before a parser reads it. No allowed value is that long.
	maxValue = 256
)

var lockCharacters = regexp.MustCompile(`^[A-Za-z0-9._/-]+$`)

// quantityCharacters allows no exponent, because Kubernetes' parser needs seconds and hundreds of
// megabytes for 1e999999999.
var quantityCharacters = regexp.MustCompile(`^[0-9]{1,9}(\.[0-9]{1,9})?([KMG]i?|[km])?$`)

func oneOf(values ...string) func(string) error {
	return func(v string) error {
		if slices.Contains(values, v) {
			return nil
		}
		return fmt.Errorf("must be one of %s", quoted(values))
	}
}

func quoted(values []string) string {
	out := make([]string, len(values))
	for i, v := range values {
		out[i] = strconv.Quote(v)
	}
	return strings.Join(out, ", ")
}

func durationFrom(least time.Duration) func(string) error {
	return func(v string) error {
		d, err := time.ParseDuration(v)
		switch {
		case err != nil:
			return fmt.Errorf("must be a duration such as 10s or 500ms")
		case d < least && least == 1:
			return fmt.Errorf("must be a duration above zero")
		case d > maxDuration:
			return fmt.Errorf("must be a duration of at most 24h")
		case d < least:
			return fmt.Errorf("must be a duration of at least %v", least)
		}
		return nil
	}
}

// checkTTL checks a TTL by itself, so that the controller refuses a wrong default when it starts.
func checkTTL(v string) error {
	if err := durationFrom(timing.MinTTL)(v); err != nil {
		return err
	}
	ttl, _ := time.ParseDuration(v)
	if broken := (timing.Given{timing.TTL: ttl, timing.Quarantine: ttl}).Check(); broken != nil {
		return fmt.Errorf("must be %s", broken.Want(timeName))
	}
	return nil
}

func checkPriority(v string) error {
	if n, err := strconv.Atoi(v); err != nil || !timing.Priority(n).Valid() {
		return fmt.Errorf("must be %s", timing.PriorityAllowed)
	}
	return nil
}

func intFrom(least, most int) func(string) error {
	return func(v string) error {
		n, err := strconv.Atoi(v)
		if err != nil || n < least || n > most {
			return fmt.Errorf("must be a whole number from %d to %d", least, most)
		}
		return nil
	}
}

func quantityFrom(least string) func(string) error {
	lower := resource.MustParse(least)
	wrong := fmt.Errorf("must be a quantity of at least %s, with at most 9 digits", least)
	return func(v string) error {
		if !quantityCharacters.MatchString(v) {
			return wrong
		}
		if q, err := resource.ParseQuantity(v); err != nil || q.Cmp(lower) < 0 {
			return wrong
		}
		return nil
	}
}

func checkLock(v string) error {
	switch {
	case v == "" || len(v) > maxLockLength || !lockCharacters.MatchString(v),
		strings.Contains(v, "//"), strings.HasPrefix(v, "/"), strings.HasSuffix(v, "/"):
		return fmt.Errorf("must be 1 to %d of A-Z a-z 0-9 . _ / -, without //, a leading or a trailing /", maxLockLength)
	}
	return nil
}

func checkName(v string) error {
	if len(validation.IsDNS1123Label(v)) > 0 {
		return fmt.Errorf("must be 1 to 63 lower-case letters, digits and -, and begin and end with a letter or digit")
	}
	return nil
}

func checkWait(v string) error {
	if v == annotations.WaitForever || durationFrom(0)(v) == nil {
		return nil
	}
	return fmt.Errorf("must be %q or a duration such as 30s or 0s", annotations.WaitForever)
}

func checkSignal(v string) error {
	if _, ok := signals.Parse(v); !ok {
		return fmt.Errorf("must be a signal: %s", signals.Allowed)
	}
	return nil
}

func checkAppHealth(v string) error {
	if v == annotations.Auto || v == annotations.AppHealthStrict || v == annotations.Off || isLoopbackURL(v) {
		return nil
	}
	return fmt.Errorf("must be %q, %q, %q, or an http://, https:// or tcp:// address on loopback with a port, "+
		"without a user, such as http://127.0.0.1:8080/healthz or tcp://127.0.0.1:5432",
		annotations.Auto, annotations.AppHealthStrict, annotations.Off)
}

func isLoopbackURL(v string) bool {
	u, err := url.Parse(v)
	if err != nil || u.Port() == "" || !slices.Contains([]string{"http", "https", "tcp"}, u.Scheme) {
		return false
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return false
	}
	_, err = probe.ParseLocal(v, nil)
	return err == nil
}
