package podsettings

import (
	"errors"

	"github.com/podlease/podlease/internal/pod/annotations"
)

// checkStandbys allows only one digit, because the API server compares the value as text when it
// decides whether to call the webhook.
func checkStandbys(v string) error {
	if len(v) != 1 || v[0] < '0' || v[0] > '9' {
		return errors.New("must be a whole number from 0 to 9")
	}
	return nil
}

// Standbys returns the value of podlease.io/standbys in a Pod's annotations, or 0 if it is missing
// or wrong.
func Standbys(given map[string]string) int32 {
	v := given[annotations.Standbys]
	if checkStandbys(v) != nil {
		return 0
	}
	return int32(v[0] - '0')
}
