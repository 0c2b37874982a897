// Package clientconfig edits YAML files that belong to a validator client and its operator. It
// preserves the settings, their order and the comments, except for what the caller changes.
package clientconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// DefinitionsFile is Lighthouse's list of validators, below its data folder.
var DefinitionsFile = filepath.Join("validators", "validator_definitions.yml")

// File is a YAML file.
type File struct {
	// Root is the file's top-level list or mapping.
	Root *yaml.Node

	path     string
	document yaml.Node
}

// Read reads a YAML file whose root node must be of the given kind. A missing file is treated as
// empty.
func Read(path string, kind yaml.Kind) (*File, error) {
	text, err := textfile.ReadDocument(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the validator client's configuration: %w", err)
	}
	f := &File{path: path}
	if err := yaml.Unmarshal(text, &f.document); err != nil {
		return nil, f.invalid(textfile.YAMLError(err))
	}
	if len(f.document.Content) == 0 || f.document.Content[0].Tag == "!!null" {
		f.document.Kind = yaml.DocumentNode
		f.document.Content = []*yaml.Node{{Kind: kind}}
	}
	f.Root = f.document.Content[0]
	if f.Root.Kind != kind {
		return nil, f.invalid(fmt.Errorf("line %d: expected %s", f.Root.Line, map[yaml.Kind]string{
			yaml.SequenceNode: "a list", yaml.MappingNode: "a mapping of options to values",
		}[kind]))
	}
	if len(f.Root.Content) == 0 {
		// Switch an empty [] or {} from flow style to block style, so that each added entry gets
		// its own line.
		f.Root.Style = 0
	}
	return f, nil
}

func (f *File) invalid(cause error) error {
	return fmt.Errorf("read %s: %w: correct the file or move it away", f.path, cause)
}

// Encode returns the new content of the file.
func (f *File) Encode() ([]byte, error) {
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(&f.document), encoder.Close()); err != nil {
		return nil, fmt.Errorf("encode %s: %w", f.path, err)
	}
	if yaml.Unmarshal(b.Bytes(), new(yaml.Node)) != nil {
		return nil, fmt.Errorf("%s has an alias (*) for a value that must be removed: replace the alias with the value",
			f.path)
	}
	return b.Bytes(), nil
}

// Definition is an entry of DefinitionsFile.
type Definition struct {
	Node *yaml.Node
	// PublicKey is padded if it is a post-quantum key.
	PublicKey validator.PublicKey
	Type      string
}

// NewDefinition returns an enabled entry for DefinitionsFile, with kind as its "type" field.
func NewDefinition(key fmt.Stringer, kind string) *yaml.Node {
	entry := &yaml.Node{Kind: yaml.MappingNode}
	Set(entry, "enabled", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	Set(entry, "voting_public_key", Text(key.String()))
	Set(entry, "type", Text(kind))
	return entry
}

// ReadDefinitions reads DefinitionsFile in Lighthouse's data folder.
func ReadDefinitions(dir string) (*File, []Definition, error) {
	f, err := Read(filepath.Join(dir, DefinitionsFile), yaml.SequenceNode)
	if err != nil {
		return nil, nil, err
	}
	all := make([]Definition, len(f.Root.Content))
	for i, node := range f.Root.Content {
		var fields struct {
			PublicKey string `yaml:"voting_public_key"`
			Type      string `yaml:"type"`
		}
		if err := node.Decode(&fields); err != nil {
			return nil, nil, f.invalid(textfile.YAMLError(err))
		}
		key, err := validator.ParseAnyKey(fields.PublicKey)
		if err != nil {
			return nil, nil, f.invalid(fmt.Errorf("line %d: voting_public_key: %w", node.Line, err))
		}
		all[i] = Definition{Node: node, PublicKey: key, Type: fields.Type}
	}
	return f, all, nil
}

// Text returns a node for a string. A string that begins with 0x gets quotes, because some parsers
// would read it as a number.
func Text(value string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
	if len(value) > 2 && value[:2] == "0x" {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}

// Set sets a field of a YAML mapping. It adds the field if it is missing.
func Set(mapping *yaml.Node, name string, value *yaml.Node) {
	i := fieldIndex(mapping, name)
	if i < 0 {
		mapping.Content = append(mapping.Content, Text(name), value)
		return
	}
	value.Anchor = mapping.Content[i+1].Anchor
	value.LineComment = mapping.Content[i+1].LineComment
	mapping.Content[i+1] = value
}

// Delete removes a field from a YAML mapping.
func Delete(mapping *yaml.Node, name string) {
	if i := fieldIndex(mapping, name); i >= 0 {
		mapping.Content = slices.Delete(mapping.Content, i, i+2)
	}
}

func fieldIndex(mapping *yaml.Node, name string) int {
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			return i
		}
	}
	return -1
}
