package webhook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// cheapQuantity matches quantities that are cheap to parse. The parser of Kubernetes needs seconds
// and hundreds of megabytes for a number such as 1e999999999.
var cheapQuantity = regexp.MustCompile(`^[^eE]{0,64}([eE][+-]?[0-9]{0,2})?$`)

// quantities has the names of the fields that contain a quantity or a map of quantities.
var quantities = namesOfQuantities()

type quantityNames struct{ single, maps map[string]bool }

func namesOfQuantities() quantityNames {
	names := quantityNames{map[string]bool{}, map[string]bool{}}
	seen := map[reflect.Type]bool{}
	for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"} {
		names.add(reflect.TypeOf(newWorkload(kind)), seen)
	}
	names.add(reflect.TypeFor[corev1.Pod](), seen)
	return names
}

// add collects the JSON names of the quantities in t, and in all types that t contains.
func (q quantityNames) add(t reflect.Type, seen map[reflect.Type]bool) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || seen[t] {
		return
	}
	seen[t] = true
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		fieldType := field.Type
		if fieldType.Kind() == reflect.Pointer {
			fieldType = fieldType.Elem()
		}
		switch quantity := reflect.TypeFor[resource.Quantity](); {
		case fieldType == quantity:
			q.single[fold(name)] = true
		case fieldType.Kind() == reflect.Map && fieldType.Elem() == quantity:
			q.maps[fold(name)] = true
		default:
			q.add(fieldType, seen)
		}
	}
}

// fold returns the same text for all names that encoding/json accepts for one field.
func fold(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// level is an open object or list of a JSON text.
type level struct {
	object bool
	key    string // of the current value; empty before the first key
	hasKey bool
}

// objectCost is how many values an object in a list counts as. It can become a container, which is
// a large struct, and to which the webhook adds fields.
const objectCost = 10

// inspect refuses a review that costs too much to decode. Such a review has more values than
// allowed, or a quantity that is costly to parse.
func inspect(review []byte, allowed int) error {
	decoder := json.NewDecoder(bytes.NewReader(review))
	decoder.UseNumber()
	levels := []level{{}}
	for values := 0; values <= allowed; {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("the admission review is not JSON: %w", err)
		}
		values++
		if inList := !levels[len(levels)-1].object; inList && (token == json.Delim('{') || token == nil) {
			values += objectCost - 1
		}
		if levels, err = advance(levels, token); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: it has more than %d keys and values", errTooLarge, allowed)
}

// advance returns the open levels after a token.
func advance(levels []level, token json.Token) ([]level, error) {
	top := &levels[len(levels)-1]
	if key, ok := token.(string); ok && top.object && !top.hasKey {
		top.key = fold(key)
		top.hasKey = true
		return levels, nil
	}
	switch token {
	case json.Delim('{'), json.Delim('['):
		return append(levels, level{object: token == json.Delim('{')}), nil
	case json.Delim('}'), json.Delim(']'):
		levels = levels[:len(levels)-1]
		top = &levels[len(levels)-1]
	default:
		if quantities.include(levels) && !cheapQuantity.MatchString(fmt.Sprint(token)) {
			return nil, fmt.Errorf("the quantity at %q costs too much to parse: "+
				"use at most 64 characters and an exponent below 100", top.key)
		}
	}
	top.hasKey = false
	return levels, nil
}

// include reports whether the current value is a quantity.
func (q quantityNames) include(levels []level) bool {
	top := levels[len(levels)-1]
	inMapOfQuantities := len(levels) > 1 && top.object && q.maps[levels[len(levels)-2].key]
	return q.single[top.key] || inMapOfQuantities
}
