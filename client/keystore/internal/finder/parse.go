package finder

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// object is a JSON object or a YAML mapping.
type object map[string]any

// get returns the value of a field. It ignores the case of the name, as encoding/json does when it
// decodes a keystore.
func (o object) get(name string) any {
	if value, ok := o[name]; ok {
		return value
	}
	for other, value := range o {
		if strings.EqualFold(other, name) {
			return value
		}
	}
	return nil
}

func (o object) has(names ...string) bool {
	for _, name := range names {
		if o.get(name) != nil {
			return true
		}
	}
	return false
}

func (o object) text(name string) string { return textOf(o.get(name)) }

func (o object) object(name string) object {
	inner, _ := o.get(name).(map[string]any)
	return inner
}

func (o object) list(name string) []any {
	list, _ := o.get(name).([]any)
	return list
}

func textOf(value any) string {
	if number, ok := value.(json.Number); ok {
		return string(number)
	}
	text, _ := value.(string)
	return text
}

// publicKey parses a public key. It returns the zero key if the text is invalid.
func publicKey(text string) validator.PublicKey {
	key, _ := validator.ParsePublicKey(text)
	return key
}

// parseJSON returns all JSON values in a text. After an error, it also returns the values that
// precede the error.
func parseJSON(text []byte) ([]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var values []any
	for {
		var value any
		if err := decoder.Decode(&value); errors.Is(err, io.EOF) && len(values) > 0 {
			return values, nil
		} else if err != nil {
			return values, textfile.JSONError(err, text)
		}
		values = append(values, value)
	}
}

// parseYAML returns all YAML documents in a text. After an error, it also returns the documents
// that precede the error. It keeps scalars as strings, because a value such as 007 can be a
// password.
func parseYAML(text []byte) ([]any, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var values []any
	for {
		var node yaml.Node
		if err := decoder.Decode(&node); errors.Is(err, io.EOF) {
			return values, nil
		} else if err != nil {
			return values, textfile.YAMLError(err)
		}
		if !scalarsToStrings(&node) {
			return values, errors.New("invalid YAML: a mapping has more than 10,000 entries")
		}
		var value any
		if err := node.Decode(&value); err != nil {
			return values, textfile.YAMLError(err)
		}
		values = append(values, value)
	}
}

// scalarsToStrings tags all scalars as strings. It returns false for a huge mapping, which would
// take too long to decode, because the YAML library compares each name with all others.
func scalarsToStrings(node *yaml.Node) bool {
	if node.Kind == yaml.ScalarNode && node.Tag != "!!null" && node.Tag != "!!merge" {
		node.Tag = "!!str"
	}
	for _, inner := range node.Content {
		if !scalarsToStrings(inner) {
			return false
		}
	}
	return node.Kind != yaml.MappingNode || len(node.Content) <= 2*10_000
}
