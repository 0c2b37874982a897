package document

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// maxDepth limits how deeply values and merges are nested. Through an alias, a value can contain
// itself.
const maxDepth = 200

var errDuplicate = errors.New("duplicate key")

func resolveAlias(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// count refuses a file that has too many values once its aliases are expanded.
func (d *decoder) count(node *yaml.Node, depth int) error {
	d.values++
	switch {
	case d.values > maxValues:
		return fmt.Errorf("line %d: more than %d values: split the file", node.Line, maxValues)
	case depth > maxDepth:
		return fmt.Errorf("line %d: values are nested more than %d deep", node.Line, maxDepth)
	}
	return nil
}

// entries returns the values of a mapping by name, including those that "<<" merges into it. The
// YAML library can do that too, but takes quadratic time, because it compares each name with all
// others.
func (d *decoder) entries(node *yaml.Node, depth int) (map[string]*yaml.Node, error) {
	all := make(map[string]*yaml.Node, len(node.Content)/2)
	var merged []*yaml.Node
	for i := 0; i+1 < len(node.Content); i += 2 {
		key := resolveAlias(node.Content[i])
		value := resolveAlias(node.Content[i+1])
		switch err := d.count(key, depth); {
		case err != nil:
			return nil, err
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: expected a name before the colon", key.Line)
		case key.ShortTag() == "!!merge":
			merged = append(merged, items(value)...)
		case all[key.Value] != nil:
			return nil, fmt.Errorf("invalid file at line %d: %w", key.Line, errDuplicate)
		default:
			all[key.Value] = value
		}
	}
	for _, other := range merged {
		if err := d.merge(all, resolveAlias(other), depth+1); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (d *decoder) merge(into map[string]*yaml.Node, node *yaml.Node, depth int) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf(`line %d: "<<" needs fields of the form "name: value"`, node.Line)
	}
	more, err := d.entries(node, depth)
	for name, value := range more {
		if into[name] == nil {
			into[name] = value
		}
	}
	return err
}

// plain converts a node to the values that package json encodes.
func (d *decoder) plain(node *yaml.Node, depth int) (any, error) {
	node = resolveAlias(node)
	d.values += len(node.Value)
	if err := d.count(node, depth); err != nil {
		return nil, err
	}
	switch {
	case node.Kind == yaml.MappingNode:
		return d.plainMapping(node, depth)
	case node.Kind == yaml.SequenceNode:
		list := make([]any, len(node.Content))
		for i, inner := range node.Content {
			value, err := d.plain(inner, depth+1)
			if err != nil {
				return nil, err
			}
			list[i] = value
		}
		return list, nil
	case node.ShortTag() == "!!timestamp":
		return node.Value, nil // Otherwise 2026-01-02 would become 2026-01-02T00:00:00Z.
	}
	var value any
	if node.Decode(&value) != nil {
		return nil, fmt.Errorf("line %d: expected a value that can be converted to JSON", node.Line)
	}
	return value, nil
}

func (d *decoder) plainMapping(node *yaml.Node, depth int) (map[string]any, error) {
	entries, err := d.entries(node, depth)
	if err != nil {
		return nil, err
	}
	object := make(map[string]any, len(entries))
	for name, inner := range entries {
		d.values += len(name)
		object[name], err = d.plain(inner, depth+1)
		if err != nil {
			return nil, err
		}
	}
	return object, nil
}
