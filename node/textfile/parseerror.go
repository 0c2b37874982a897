package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

var (
	// plainName matches text that is safe to quote in an error: names of fields and roles, and
	// short numbers. Tokens and keys are longer.
	plainName = regexp.MustCompile(`^([A-Za-z][a-z]*([A-Z_ -][a-z]+)?)?[-.\d]{0,4}$`)
	yamlLine  = regexp.MustCompile(`yaml: (?:unmarshal errors:\s+)?(line \d{1,7}):`)
)

const maxPlainName = 15

// Quote quotes an invalid name for use in an error message. If the name could be a token or a key
// that was pasted into the wrong place, Quote returns only its length.
func Quote(name string) string {
	if len(name) <= maxPlainName && plainName.MatchString(name) {
		return strconv.Quote(name)
	}
	return fmt.Sprintf("(%d characters, not shown)", utf8.RuneCountInString(name))
}

// fieldName matches a few words in camelCase, snake_case, kebab-case or UPPER_CASE. Random tokens
// and keys change between letters, digits and cases more often, and a mnemonic has more words.
var fieldName = regexp.MustCompile(`^[_$]?(` +
	`[A-Za-z][a-z]{1,23}\d?(([A-Z]{1,4}|[_. -][A-Z]?)[a-z]{1,14}){0,4}([A-Z]{1,4}|\d{1,3})?` +
	`|[A-Z]{2,14}(_[A-Z]{2,14}){0,4})$`)

const maxFieldName = 40

// QuoteField quotes the name of an unknown field. It shows longer names than [Quote], because a
// secret is rarely pasted in front of a colon.
func QuoteField(name string) string {
	if len(name) <= maxFieldName && fieldName.MatchString(name) {
		return strconv.Quote(name)
	}
	return Quote(name)
}

// JSONError rewrites an error from package json, because such errors can quote the input. The new
// error gives only the kind of mistake and its position in text. Pass nil as text if the input was
// a stream. The original error is not wrapped.
func JSONError(err error, text []byte) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && !strings.HasPrefix(syntax.Error(), "unexpected end") {
		return fmt.Errorf("invalid JSON: unexpected character%s", position(text, syntax.Offset))
	} else if ok || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		last := len(bytes.TrimRight(text, " \t\r\n")) - 1
		return fmt.Errorf("unexpected end of JSON%s: the text is empty or incomplete", Line(text, last))
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		// Keep only the first word of Value. For a number, the rest contains the digits, which must
		// not be shown.
		kind, _, _ := strings.Cut(wrong.Value, " ")
		return fmt.Errorf("invalid JSON: unexpected %s for %s%s",
			kind, cmp.Or(wrong.Field, "the value"), position(text, wrong.Offset))
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Errorf("invalid JSON: unknown field %s%s",
			QuoteField(strings.Trim(name, `"`)), Line(text, memberAt(text, name)))
	}
	if wrong, ok := errors.AsType[*time.ParseError](err); ok {
		at := bytes.Index(text, []byte(`"`+wrong.Value+`"`))
		return fmt.Errorf("invalid JSON%s: a time must have the form 2027-01-31T00:00:00Z", Line(text, at))
	}
	return errors.New("invalid JSON: a value has the wrong format")
}

// Line returns " at line N" for an offset in the text. It returns an empty string if the offset is
// outside the text.
func Line(text []byte, offset int) string {
	if offset < 0 || offset >= len(text) {
		return ""
	}
	return fmt.Sprintf(" at line %d", bytes.Count(text[:offset], []byte("\n"))+1)
}

// memberAt returns the offset of the first JSON object key that equals the quoted name, or -1.
func memberAt(text []byte, name string) int {
	for from := 0; ; {
		i := bytes.Index(text[from:], []byte(name))
		if i < 0 {
			return -1
		}
		from += i + len(name)
		if bytes.HasPrefix(bytes.TrimLeft(text[from:], " \t\r\n"), []byte(":")) {
			return from - len(name)
		}
	}
}

// ItemLine returns " at line N" for an element of a JSON array, or an empty string if the element
// is not found. text must be a valid JSON object. member is the key of the array, and item is the
// index of the element, starting at 0.
func ItemLine(text []byte, member string, item int) string {
	start := memberAt(text, strconv.Quote(member))
	if start < 0 {
		return ""
	}
	start += max(0, bytes.IndexByte(text[start:], '['))
	decoder := json.NewDecoder(bytes.NewReader(text[start:]))
	_, err := decoder.Token()
	var value json.RawMessage
	for i := 0; i <= item && err == nil; i++ {
		err = decoder.Decode(&value)
	}
	if err != nil {
		return ""
	}
	return Line(text, start+int(decoder.InputOffset())-len(value))
}

// position returns the line and column at which a parser stopped after reading count bytes.
func position(text []byte, count int64) string {
	if count < 1 || count > int64(len(text)) {
		return ""
	}
	before := text[:count-1]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf(" at line %d, column %d", bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(line)+1)
}

// YAMLError replaces an error of a YAML parser with an error that does not quote the input, as
// [JSONError] does for JSON.
func YAMLError(err error) error {
	text := err.Error()
	where := ""
	if match := yamlLine.FindStringSubmatch(text); match != nil {
		where = " at " + match[1]
	}
	for _, known := range [...]struct{ theirs, ours string }{
		{"already set", "duplicate key"},
		{"already defined", "duplicate key"},
		{"cannot unmarshal", "a value has the wrong type"},
		{"unknown anchor", "unknown alias: quote values that begin with *"},
		{"cannot start any token", "indent with spaces, and quote values that begin with a symbol"},
	} {
		if strings.Contains(text, known.theirs) {
			return fmt.Errorf("invalid YAML%s: %s", where, known.ours)
		}
	}
	return fmt.Errorf("invalid YAML%s: check indentation, quotes and brackets", where)
}

// PasteHint looks for signs that YAML was copied from a web page or a chat. It returns a hint to
// append to a parse error, such as "; line 3 is indented with a tab", or an empty string.
func PasteHint(text []byte) string {
	n := 0
	for line := range bytes.Lines(text) {
		n++
		switch content := bytes.TrimLeft(line, " "); {
		case bytes.HasPrefix(content, []byte("```")):
			return fmt.Sprintf("; line %d is a Markdown code fence", n)
		case bytes.HasPrefix(content, []byte("\t")):
			return fmt.Sprintf("; line %d is indented with a tab", n)
		case bytes.ContainsAny(content, "\u00a0\u202f\u200b\u3000"):
			return fmt.Sprintf("; line %d has a no-break or other special space", n)
		}
	}
	return ""
}
