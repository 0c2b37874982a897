// Package document reads the YAML and JSON files of "keysteward apply", and describes how a
// document differs from what is stored. Packages cloudfile and poolfile define the two kinds of
// documents.
package document

import (
	"errors"
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile"
)

// APIVersion is the value of every document's field apiVersion.
const APIVersion = "keysteward.io/v1"

// These are the values of a document's field kind.
const (
	KindCloud = "LogicalCloud"
	KindPool  = "KeyPool"
)

// Document is a cloud or a pool that has not been decoded yet.
type Document struct {
	Kind string
	Line int

	node    *yaml.Node
	decoder *decoder
}

// Syntax says how one kind of document is written.
type Syntax struct {
	// Name is what errors call the document, such as "the pool".
	Name string
	// ShortForm fills target from a single word, such as PROVIDER/CLUSTER. It returns false if
	// target's type has no such short form.
	ShortForm func(text string, target any) bool
	// SetValue parses a field that is neither a string nor a collection into target. If SetValue is
	// nil, the YAML parser parses the field.
	SetValue func(text, field string, target any) error
	// UnsafeIfEmpty lists the fields that may be omitted, but must not be present and empty,
	// because an accidentally empty field would fall back to a dangerous default. Each key has the
	// form "parent.field", and its value describes that default for the error message. Commands
	// that export documents must never write these fields empty, or apply would reject their
	// output.
	UnsafeIfEmpty map[string]string
}

// Read calls visit for each document of a YAML or JSON file, until visit returns an error. If a
// document is a list, each of its entries is treated as a document. An empty file is an error.
// Errors name the line.
func Read(raw []byte, visit func(Document) error) error {
	text, err := textfile.Document(raw)
	if err != nil {
		return err
	}
	roots, err := documentsOf(text)
	if err != nil {
		return err
	}
	var nodes []*yaml.Node
	for _, root := range roots {
		nodes = append(nodes, items(root)...)
	}
	if len(nodes) == 0 {
		return errors.New("no logical cloud or pool found: see keysteward apply --help for an example")
	}
	d := &decoder{}
	for _, node := range nodes {
		document, err := d.identify(resolveAlias(node))
		if err != nil {
			return err
		}
		if err := visit(document); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) identify(node *yaml.Node) (Document, error) {
	var fields map[string]*yaml.Node
	if node.Kind == yaml.MappingNode {
		var err error
		fields, err = d.entries(node, 0)
		if errors.Is(err, errDuplicate) {
			return Document{}, fmt.Errorf("%w; separate clouds and pools with a line \"---\"", err)
		}
		if err != nil {
			return Document{}, err
		}
	}
	kind := textOf(fields["kind"])
	unknownKind := kind != KindCloud && kind != KindPool
	if textOf(fields["apiVersion"]) != APIVersion || unknownKind {
		return Document{}, fmt.Errorf(
			`line %d: expected "apiVersion: %s" and "kind: %s" or "kind: %s": see keysteward apply --help`,
			node.Line, APIVersion, KindCloud, KindPool)
	}
	return Document{Kind: kind, Line: node.Line, node: node, decoder: d}, nil
}

// Decode fills the struct that target points to. The warnings are about fields that have no value.
func (doc Document) Decode(target any, syntax Syntax) (warnings []string, err error) {
	d := doc.decoder
	d.syntax = syntax
	d.warnings = nil
	err = d.decode(doc.node, reflect.ValueOf(target).Elem(), syntax.Name)
	return d.warnings, err
}

// Field says where a field is written. It is zero if the field is absent.
type Field struct {
	Line int
	// HasValue is false for a null value, but true for 0 and "".
	HasValue bool
}

// SpecFields returns the fields that are written in the spec of a document. Call it after Decode
// has succeeded.
func (doc Document) SpecFields() map[string]Field {
	top, _ := doc.decoder.entries(doc.node, 0)
	if top["spec"] == nil {
		return nil
	}
	spec, _ := doc.decoder.entries(top["spec"], 0)
	fields := map[string]Field{}
	for name, node := range spec {
		fields[name] = Field{Line: node.Line, HasValue: !isNull(node)}
	}
	return fields
}

// textOf returns the text of a scalar node, or "" for a collection or nil.
func textOf(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	return node.Value
}

// items returns the entries of a list. A single value is a list of one.
func items(node *yaml.Node) []*yaml.Node {
	switch {
	case node.Kind == yaml.SequenceNode:
		return node.Content
	case isNull(node):
		return nil
	}
	return []*yaml.Node{node}
}

func isNull(node *yaml.Node) bool { return node.ShortTag() == "!!null" }
