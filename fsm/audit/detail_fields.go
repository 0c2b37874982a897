package audit

import (
	"encoding/hex"
	"strconv"
	"strings"
)

// fieldReader reads words of the form NAME=VALUE in the order in which they were written. Text
// later in the detail therefore cannot pose as an earlier field.
type fieldReader struct {
	rest string
	// failed is set once a required field is missing or invalid.
	failed bool
}

func (f *fieldReader) word() (word string) {
	word, f.rest, _ = strings.Cut(f.rest, " ")
	return word
}

// skip moves to the value of the next field if that field has the name.
func (f *fieldReader) skip(name string) (found bool) {
	f.rest, found = strings.CutPrefix(f.rest, name+"=")
	return found
}

func requiredField[T any](f *fieldReader, name string, parse func(string) (T, error)) T {
	found := f.skip(name)
	value, err := parse(f.word())
	if !found || err != nil {
		f.failed = true
	}
	return value
}

func (f *fieldReader) flag(name string) bool { return requiredField(f, name, strconv.ParseBool) }

func (f *fieldReader) number(name string) uint64 {
	return requiredField(f, name, func(digits string) (uint64, error) { return strconv.ParseUint(digits, 10, 64) })
}

func (f *fieldReader) bytes(name string) []byte {
	return requiredField(f, name, func(digits string) ([]byte, error) { return hex.AppendDecode(nil, []byte(digits)) })
}

// list returns nil if the field is missing or empty.
func (f *fieldReader) list(name string) []string {
	if !f.skip(name) {
		return nil
	}
	if names := f.word(); names != "" {
		return strings.Split(names, ",")
	}
	return nil
}
