package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	yamlv3 "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// preamble matches what helm template writes before a document.
var preamble = regexp.MustCompile(`^(\s|---|#[^\r\n]*)*`)

// values returns the objects of one document as JSON. Like kubectl, it reads JSON objects as long
// as there are any, and the rest as YAML.
func (r *reader) values(document []byte) (values []json.RawMessage, err error) {
	for {
		rest := document[len(preamble.Find(document)):]
		if len(rest) == 0 {
			return values, nil
		}
		var value json.RawMessage
		decoder := json.NewDecoder(bytes.NewReader(rest))
		if rest[0] != '{' || decoder.Decode(&value) != nil {
			break
		}
		values = append(values, value)
		document = rest[decoder.InputOffset():]
	}
	if err := r.checkYAML(document); err != nil {
		return nil, err
	}
	value, err := yaml.YAMLToJSON(document)
	return append(values, value), err
}

// checkYAML refuses a document if its conversion would drop an object, or exhaust the memory.
func (r *reader) checkYAML(document []byte) error {
	var root yamlv3.Node
	decoder := yamlv3.NewDecoder(bytes.NewReader(document))
	if err := decoder.Decode(&root); err != nil {
		return err
	}
	if !errors.Is(decoder.Decode(&yamlv3.Node{}), io.EOF) {
		return errors.New("text follows its first object: want a line --- between two objects")
	}
	if top := root.Content[0]; top.Kind == yamlv3.MappingNode {
		seen := map[string]bool{}
		for n := 0; n < len(top.Content); n += 2 {
			key := top.Content[n]
			if seen[key.Value] && (key.Value == "kind" || key.Value == "metadata" || key.Value == "spec") {
				return fmt.Errorf("line %d repeats the key %s: want a line --- between two objects", key.Line, key.Value)
			}
			seen[key.Value] = true
		}
	}
	return r.measure(&root, 0, false)
}

// nodeSize is what a YAML node counts beside its text, in bytes.
const nodeSize = 16

// measure returns an error if a node is nested too deeply, or if its aliases repeat too much text.
// It follows the aliases without copying anything.
func (r *reader) measure(node *yamlv3.Node, depth int, copied bool) error {
	if copied {
		r.copied += nodeSize + len(node.Value)
	}
	switch {
	case r.copied > maxCopied:
		return fmt.Errorf("the aliases repeat too much text: want at most %d MiB", maxCopied>>20)
	case depth > maxDepth:
		return fmt.Errorf("line %d is nested too deeply: want at most %d levels", node.Line, maxDepth)
	case node.Alias != nil:
		return r.measure(node.Alias, depth, true)
	}
	for _, child := range node.Content {
		if err := r.measure(child, depth+1, copied); err != nil {
			return err
		}
	}
	return nil
}
