package variables

import "net/url"

// Encode returns a text as one word that neither a shell nor the kubelet changes. Scripts copy a
// container's environment without quotes, as for the jobs of cron.
func Encode(text string) string { return url.QueryEscape(text) }

// Decode undoes Encode. It leaves any other value as it is, such as a flag that a user has typed.
func Decode(value string) string {
	if text, err := url.QueryUnescape(value); err == nil && Encode(text) == value {
		return text
	}
	return value
}
