package advice

import (
	"encoding/json"

	"k8s.io/apimachinery/pkg/util/sets"
)

// insertNew adds a value, and reports whether it is new. The files of a large cluster have thousands of
// policies, and a comparison of each with each would take minutes.
func insertNew[T comparable](s sets.Set[T], value T) bool {
	isNew := !s.Has(value)
	s.Insert(value)
	return isNew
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
