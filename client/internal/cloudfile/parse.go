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

// Documents contains the logical clouds and pools that were read from YAML or JSON files.
type Documents struct {
	Clouds []*Cloud
	Pools  []*Pool
}

// Parse reads YAML or JSON documents and fills in the defaults of clouds. Each document is a cloud, a pool or a list of
// them. An empty file is an error. Errors name the line.
func Parse(raw []byte) (*Documents, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return nil, err
	}
	all := &Documents{}
	documents := yaml.NewDecoder(bytes.NewReader(text))
	d := &decoder{}
	for {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF) && len(all.Clouds)+len(all.Pools) == 0:
			return nil, errors.New("no logical cloud or pool in it: see keysteward apply --help for an example")
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, fmt.Errorf("%w%s", textfile.YAMLError(err), textfile.PasteHint(text))
		}
		for _, node := range items(document.Content[0]) {
			if err := d.document(node, all); err != nil {
				return nil, err
			}
		}
	}
}

func (d *decoder) document(node *yaml.Node, to *Documents) error {
	var head struct {
		APIVersion string `yaml:"apiVersion"`
		Kind       string `yaml:"kind"`
	}
	if err := node.Decode(&head); err != nil && node.Kind == yaml.MappingNode {
		return fmt.Errorf(`%w; separate clouds and pools by a line "---"`, textfile.YAMLError(err))
	}
	unknownKind := head.Kind != kindCloud && head.Kind != kindPool
	if head.APIVersion != apiVersion || unknownKind {
		return fmt.Errorf(`line %d: expected "apiVersion: %s" and "kind: %s" or "kind: %s": see keysteward apply --help`,
			node.Line, apiVersion, kindCloud, kindPool)
	}
	if head.Kind == kindPool {
		pool, err := d.pool(node)
		to.Pools = append(to.Pools, pool)
		return err
	}
	cloud, err := d.cloud(node)
	to.Clouds = append(to.Clouds, cloud)
	return err
}

func (d *decoder) cloud(node *yaml.Node) (*Cloud, error) {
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
