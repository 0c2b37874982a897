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
	// plainName matches names of fields and roles, and short numbers. Tokens and keys are longer.
	plainName = regexp.MustCompile(`^([A-Za-z][a-z]*([A-Z_ -][a-z]+)?)?[-.\d]{0,4}$`)
	yamlLine  = regexp.MustCompile(`yaml: (?:unmarshal errors:\s+)?(line \d{1,7}):`)
)

const maxPlainName = 15

// Quote quotes an invalid name for an error, unless it could be a token or key in the wrong place.
func Quote(name string) string {
	if len(name) <= maxPlainName && plainName.MatchString(name) {
		return strconv.Quote(name)
	}
	return fmt.Sprintf("(%d characters, not shown)", utf8.RuneCountInString(name))
}

// JSONError replaces an error of package json, which can quote the input, by the kind of fault and
// its position in text. text is nil for a stream. The original is not wrapped.
func JSONError(err error, text []byte) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && !strings.HasPrefix(syntax.Error(), "unexpected end") {
		return fmt.Errorf("invalid JSON: unexpected character%s", position(text, syntax.Offset))
	} else if ok || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return errors.New("unexpected end of JSON: the text is empty or incomplete")
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		kind, _, _ := strings.Cut(wrong.Value, " ") // a number's digits follow
		return fmt.Errorf("invalid JSON: unexpected %s for %s%s", kind, cmp.Or(wrong.Field, "the value"), position(text, wrong.Offset))
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Errorf("invalid JSON: unknown field %s", Quote(strings.Trim(name, `"`)))
	}
	if _, ok := errors.AsType[*time.ParseError](err); ok {
		return errors.New("invalid JSON: a time must have the form 2027-01-31T00:00:00Z")
	}
	return errors.New("invalid JSON: a value has the wrong format")
}

// position describes the last of the first count bytes.
func position(text []byte, count int64) string {
	if count < 1 || count > int64(len(text)) {
		return ""
	}
	before := text[:count-1]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf(" at line %d, column %d", bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(line)+1)
}

// YAMLError is JSONError for the YAML parsers.
func YAMLError(err error) error {
	text, where := err.Error(), ""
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
