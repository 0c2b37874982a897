package cloudfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile"
)

// Parse reads YAML or JSON documents, each a cloud or a list of clouds, and fills in their defaults.
// A file without a cloud is an error. Errors name the line.
func Parse(raw []byte) ([]*Cloud, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return nil, err
	}
	var clouds []*Cloud
	documents, d := yaml.NewDecoder(bytes.NewReader(text)), &decoder{}
	for {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF) && len(clouds) == 0:
			return nil, errors.New("no logical cloud in it: see keysteward apply --help for an example")
		case errors.Is(err, io.EOF):
			return clouds, nil
		case err != nil:
			return nil, fmt.Errorf("%w%s", textfile.YAMLError(err), textfile.PasteHint(text))
		}
		for _, node := range items(document.Content[0]) {
			cloud, err := d.cloud(node)
			if err != nil {
				return nil, err
			}
			clouds = append(clouds, cloud)
		}
	}
}

func (d *decoder) cloud(node *yaml.Node) (*Cloud, error) {
	var head struct {
		APIVersion string `yaml:"apiVersion"`
		Kind       string `yaml:"kind"`
	}
	if err := node.Decode(&head); err != nil && node.Kind == yaml.MappingNode {
		return nil, fmt.Errorf(`%w; separate clouds by a line "---"`, textfile.YAMLError(err))
	}
	if head.APIVersion != apiVersion || head.Kind != kindCloud {
		return nil, fmt.Errorf(`line %d: expected "apiVersion: %s" and "kind: %s", as from keysteward clouds get -o yaml`,
			node.Line, apiVersion, kindCloud)
	}
	cloud := &Cloud{}
	if err := d.decode(node, reflect.ValueOf(cloud).Elem(), "the cloud"); err != nil {
		return nil, err
	}
	if err := cloud.complete(); err != nil {
		return nil, fmt.Errorf("cloud at line %d: %w", node.Line, err)
	}
	return cloud, nil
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
