package document

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile"
)

// maxValues limits the number of values in a file after its YAML aliases are expanded.
const maxValues = 1_000_000

// decoder fills Go values from YAML nodes, using the names in the fields' JSON tags. Converting the
// YAML to JSON instead would lose the line numbers, and would change texts such as "no" and "1.10".
type decoder struct {
	values int
	// syntax describes the kind of document that is being decoded.
	syntax Syntax
	// warnings are about the document that is being decoded.
	warnings []string
}

func (d *decoder) decode(node *yaml.Node, to reflect.Value, field string) error {
	node = resolveAlias(node)
	if err := d.count(node, 0); err != nil {
		return err
	}
	target := to.Addr().Interface()
	switch raw, isRaw := target.(*json.RawMessage); {
	case isRaw:
		return d.raw(node, raw, field)
	case to.Kind() == reflect.Pointer && to.Type().Elem().Kind() == reflect.Slice && !isNull(node):
		to.Set(reflect.New(to.Type().Elem()))
		return d.decode(node, to.Elem(), field)
	case to.Kind() == reflect.Slice:
		return d.list(node, to, field)
	case to.Kind() == reflect.Interface, isNull(node),
		node.Kind == yaml.ScalarNode && d.syntax.ShortForm(node.Value, target):
		return nil
	case to.Kind() == reflect.Struct, to.Kind() == reflect.Map:
		return d.mapping(node, to, field)
	case d.syntax.SetValue != nil && node.Kind == yaml.ScalarNode && to.Kind() != reflect.String:
		if err := d.syntax.SetValue(node.Value, field, target); err != nil {
			return fmt.Errorf("line %d: %s: %w", node.Line, field, err)
		}
	case node.Kind != yaml.ScalarNode || !decodeScalar(node, target):
		expected := map[reflect.Kind]string{
			reflect.String: "a single value",
			reflect.Bool:   "true or false",
			reflect.Int64:  "a whole number",
		}
		kind := to.Kind()
		if kind == reflect.Pointer {
			kind = to.Type().Elem().Kind()
		}
		return fmt.Errorf("line %d: %s: expected %s", node.Line, field, cmp.Or(expected[kind], "a single value"))
	}
	return nil
}

// decodeScalar also accepts a quoted number or boolean, as templates write them.
func decodeScalar(node *yaml.Node, target any) (ok bool) {
	if node.Decode(target) == nil {
		return true
	}
	text := strings.ToLower(strings.TrimSpace(node.Value))
	return text != "null" && json.Unmarshal([]byte(text), target) == nil
}

// list decodes a list. The result is never nil, so that an empty list can be distinguished from a
// missing one.
func (d *decoder) list(node *yaml.Node, to reflect.Value, field string) error {
	if node.Kind == yaml.ScalarNode && strings.ContainsAny(node.Value, ", ") {
		return fmt.Errorf("line %d: %s: expected a list, such as [a, b]", node.Line, field)
	}
	entries := items(node)
	to.Set(reflect.MakeSlice(to.Type(), len(entries), len(entries)))
	for i, entry := range entries {
		if err := d.decode(entry, to.Index(i), field); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) mapping(node *yaml.Node, to reflect.Value, field string) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf(`line %d: %s: expected fields of the form "name: value"`, node.Line, field)
	}
	entries, err := d.entries(node, 0)
	if err != nil {
		return err
	}
	if to.Kind() == reflect.Map {
		return d.valuesByName(entries, to, field)
	}
	known := map[string][]int{}
	for _, f := range reflect.VisibleFields(to.Type()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			known[name] = f.Index
		}
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		value := entries[name]
		if known[name] == nil {
			return fmt.Errorf("line %d: unknown field %s in %s: expected %s",
				value.Line, textfile.QuoteField(name), field, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		if err := d.checkEmpty(field, name, value); err != nil {
			return err
		}
		if err := d.decode(value, to.FieldByIndex(known[name]), name); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) valuesByName(entries map[string]*yaml.Node, to reflect.Value, field string) error {
	to.Set(reflect.MakeMap(to.Type()))
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		value := reflect.New(to.Type().Elem()).Elem()
		if err := d.decode(entries[name], value, field); err != nil {
			return err
		}
		to.SetMapIndex(reflect.ValueOf(name), value)
	}
	return nil
}

// raw converts a YAML mapping with arbitrary fields to JSON.
func (d *decoder) raw(node *yaml.Node, to *json.RawMessage, field string) error {
	object, err := d.plain(node, 0)
	if err != nil {
		return err
	}
	*to, err = json.Marshal(object)
	if err != nil || node.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: %s: expected objects that can be converted to JSON", node.Line, field)
	}
	return nil
}

// An empty value must never grant access or delete anything. A field can be present but empty
// because a template's variable was not set, or because its last entry was deleted. An empty field
// counts as absent, so it is refused if its absence would widen access or be destructive.

// checkEmpty refuses an empty field if Syntax.UnsafeIfEmpty lists it. It warns about any other
// field that is null.
func (d *decoder) checkEmpty(parent, name string, node *yaml.Node) error {
	empty := isNull(node) || (node.Value == "" && len(node.Content) == 0)
	switch effect := d.syntax.UnsafeIfEmpty[parent+"."+name]; {
	case empty && effect != "":
		return fmt.Errorf("line %d: %s is empty, so %s: give it a value, or remove the field", node.Line, name, effect)
	case isNull(node) && name != "status":
		d.warnings = append(d.warnings,
			fmt.Sprintf("line %d: %s has no value, so it is ignored: give it a value, or remove the field",
				node.Line, name))
	}
	return nil
}
