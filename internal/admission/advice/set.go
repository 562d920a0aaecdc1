package advice

import "encoding/json"

// set finds a value without a search. The files of a large cluster have thousands of policies, and a
// comparison of each with each would take minutes.
type set[T comparable] map[T]bool

// add reports whether the value is new.
func (s set[T]) add(value T) bool {
	isNew := !s[value]
	s[value] = true
	return isNew
}

func (s set[T]) addAll(values []T) {
	for _, value := range values {
		s[value] = true
	}
}

// keyOf returns the same text for equal values of the Kubernetes API. An empty list or map equals nil.
func keyOf[T any](values ...T) string {
	if len(values) == 0 {
		return ""
	}
	text, err := json.Marshal(values)
	if err != nil {
		panic(err) // cannot happen: the types of the Kubernetes API are made for JSON
	}
	return string(text)
}
