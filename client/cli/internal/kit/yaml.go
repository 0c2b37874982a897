package kit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// yamlPartBytes is about how much JSON is converted at once. The YAML library needs many times
// the size of its input.
const yamlPartBytes = 32 << 10

// simpleName matches the quoted names of fields whose list begins on the next line, and is not
// indented.
var simpleName = regexp.MustCompile(`^"\w{1,100}"$`)

// printYAML prints value as YAML, with the field names and the order of its JSON encoding.
func printYAML(w io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		err = yamlPrinter{out: w, partBytes: yamlPartBytes}.print(text)
	}
	if err != nil {
		return fmt.Errorf("encode as YAML: %w", err)
	}
	return nil
}

// yamlPrinter converts compact JSON to YAML in parts. It splits a list that is the whole document
// or a field of it, because the YAML of such parts adds up to the YAML of the whole.
type yamlPrinter struct {
	out       io.Writer
	partBytes int
}

func (p yamlPrinter) print(text []byte) error {
	switch {
	case hasElements(text):
		return p.printList(nil, text)
	case bytes.HasPrefix(text, []byte(`{"`)):
		return p.printFields(text)
	}
	return p.printPart(text)
}

func hasElements(text []byte) bool { return text[0] == '[' && text[1] != ']' }

func (p yamlPrinter) printFields(object []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if _, err := decoder.Token(); err != nil {
		return err
	}
	for decoder.More() {
		start := decoder.InputOffset()
		if _, err := decoder.Token(); err != nil {
			return err
		}
		name := bytes.TrimPrefix(object[start:decoder.InputOffset()], []byte(","))
		var value json.RawMessage
		err := decoder.Decode(&value)
		switch {
		case err != nil:
		case hasElements(value) && simpleName.Match(name):
			err = p.printList(name, value)
		default:
			err = p.printPart(objectOf(name, value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func objectOf(name, value []byte) []byte { return fmt.Appendf(nil, "{%s:%s}", name, value) }

// printList prints a list that has elements. name is nil unless the list is the value of a field.
func (p yamlPrinter) printList(name, list []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(list))
	if _, err := decoder.Token(); err != nil {
		return err
	}
	var element json.RawMessage
	for start := 1; decoder.More(); {
		if err := decoder.Decode(&element); err != nil {
			return err
		}
		end := int(decoder.InputOffset())
		if end-start < p.partBytes && decoder.More() {
			continue
		}
		part := slices.Concat([]byte("["), list[start:end], []byte("]"))
		if name != nil && start == 1 {
			part = objectOf(name, part)
		}
		if err := p.printPart(part); err != nil {
			return err
		}
		start = end + len(",")
	}
	return nil
}

func (p yamlPrinter) printPart(text []byte) error {
	// JSON is valid YAML, except that YAML needs escapes for unprintable characters.
	var document yaml.Node
	if err := yaml.Unmarshal(escapeNonASCII(text), &document); err != nil {
		return err
	}
	textStyles{}.removeQuotes(&document)
	var part bytes.Buffer
	encoder := yaml.NewEncoder(&part)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(&document); err != nil {
		return err
	}
	if err := encoder.Close(); err != nil {
		return err
	}
	_, err := part.WriteTo(p.out)
	return err
}

// escapeNonASCII replaces the non-ASCII characters in a JSON text with YAML escape sequences. This
// is safe because such characters occur only inside strings.
func escapeNonASCII(text []byte) []byte {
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

// textStyles caches the style of each text, because names and many values repeat.
type textStyles map[string]yaml.Style

// removeQuotes removes unnecessary quotes. Texts that begin with 0x keep them: YAML 1.1 readers
// would parse a public key as an integer.
func (styles textStyles) removeQuotes(node *yaml.Node) {
	text := node.Kind == yaml.ScalarNode && node.Tag == "!!str"
	switch {
	case !text:
		node.Style = 0
	case strings.HasPrefix(node.Value, "0x"):
		node.Style = yaml.DoubleQuotedStyle
	default:
		node.Style = styles.of(node.Value)
	}
	for _, inner := range node.Content {
		styles.removeQuotes(inner)
	}
}

// of asks the encoder, which quotes a text that would otherwise be read as another type, such as
// yes or 1.0.
func (styles textStyles) of(text string) yaml.Style {
	if style, known := styles[text]; known {
		return style
	}
	var plain yaml.Node
	if plain.Encode(text) != nil {
		return yaml.DoubleQuotedStyle
	}
	styles[text] = plain.Style
	return plain.Style
}
