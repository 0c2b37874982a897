package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile"
)

var (
	// looksLikeJSON matches a text that begins with an object whose first name is quoted, or with a
	// list of such objects.
	looksLikeJSON = regexp.MustCompile(`^\s*(\[\s*)?\{\s*"`)
	separator     = regexp.MustCompile(`(?m)^---[ \t]*$`)
)

// documentsOf returns the documents of a file. JSON is read as JSON, because the YAML parser
// refuses some of its escapes, such as "\/" and surrogate pairs. Text that is not valid JSON can
// still be YAML.
func documentsOf(text []byte) ([]*yaml.Node, error) {
	asJSON := separator.ReplaceAllLiteral(text, nil)
	if !looksLikeJSON.Match(asJSON) {
		return yamlDocuments(text)
	}
	documents, jsonErr := jsonDocuments(asJSON)
	if jsonErr == nil {
		return documents, nil
	}
	documents, err := yamlDocuments(text)
	if err != nil {
		return nil, fmt.Errorf("%w%s", textfile.JSONError(jsonErr, asJSON), textfile.PasteHint(text))
	}
	return documents, nil
}

func yamlDocuments(text []byte) (documents []*yaml.Node, err error) {
	for in := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := in.Decode(&document); {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return nil, fmt.Errorf("%w%s", textfile.YAMLError(err), textfile.PasteHint(text))
		}
		documents = append(documents, document.Content[0])
	}
}

// jsonDocuments converts a sequence of JSON values to YAML nodes with line numbers.
func jsonDocuments(text []byte) (documents []*yaml.Node, err error) {
	r := &jsonReader{in: json.NewDecoder(bytes.NewReader(text)), text: text, line: 1}
	r.in.UseNumber()
	// Reading each value as a whole first finds every syntax error with its offset, and limits the
	// depth.
	for whole := json.NewDecoder(bytes.NewReader(text)); ; {
		switch err := whole.Decode(new(json.RawMessage)); {
		case errors.Is(err, io.EOF):
			return documents, nil
		case err != nil:
			return nil, err
		}
		document, err := r.value()
		if err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
}

type jsonReader struct {
	in   *json.Decoder
	text []byte
	// counted is the offset in text up to which lines were counted, and line is the line number at
	// that offset.
	line    int
	counted int64
}

func (r *jsonReader) value() (*yaml.Node, error) {
	token, err := r.in.Token()
	if err != nil {
		return nil, err
	}
	r.line += bytes.Count(r.text[r.counted:r.in.InputOffset()], []byte("\n"))
	r.counted = r.in.InputOffset()
	node := &yaml.Node{Kind: yaml.ScalarNode, Line: r.line}
	switch token := token.(type) {
	case json.Delim:
		return node, r.content(node, token)
	case string:
		node.Tag = "!!str"
		node.Style = yaml.DoubleQuotedStyle
		node.Value = token
	case nil:
		node.Value = "null"
	default:
		node.Value = fmt.Sprint(token)
	}
	return node, nil
}

func (r *jsonReader) content(node *yaml.Node, opening json.Delim) error {
	node.Kind = yaml.SequenceNode
	if opening == '{' {
		node.Kind = yaml.MappingNode
	}
	for r.in.More() {
		inner, err := r.value()
		if err != nil {
			return err
		}
		node.Content = append(node.Content, inner)
	}
	_, err := r.in.Token()
	return err
}
