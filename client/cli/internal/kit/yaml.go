package kit

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// printYAML prints value as YAML, with the field names and the order of its JSON encoding.
func printYAML(w io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("encode as YAML: %w", err)
	}
	// JSON is valid YAML, except that YAML needs escapes for unprintable characters.
	var document yaml.Node
	if err := yaml.Unmarshal(escaped(text), &document); err != nil {
		return fmt.Errorf("encode as YAML: %w", err)
	}
	restyle(&document)
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(&document); err != nil {
		return fmt.Errorf("encode as YAML: %w", err)
	}
	return encoder.Close()
}

// escaped replaces the non-ASCII characters in a JSON text with YAML escape sequences. This is safe because such characters
// occur only inside strings.
func escaped(text []byte) []byte {
	var safe []byte
	for _, r := range string(text) {
		if r < 0x7f {
			safe = utf8.AppendRune(safe, r)
		} else {
			safe = fmt.Appendf(safe, `\U%08x`, r)
		}
	}
	return safe
}

// restyle removes unnecessary quotes. Texts that begin with 0x keep them: YAML 1.1 readers would parse a
// public key as an integer.
func restyle(node *yaml.Node) {
	text := node.Kind == yaml.ScalarNode && node.Tag == "!!str"
	var plain yaml.Node
	switch {
	case !text:
		node.Style = 0
	case strings.HasPrefix(node.Value, "0x"):
		node.Style = yaml.DoubleQuotedStyle
	case plain.Encode(node.Value) == nil:
		// The encoder quotes a text that would otherwise be read as another type, such as yes or 1.0.
		node.Style = plain.Style
	}
	for _, inner := range node.Content {
		restyle(inner)
	}
}
