package jsonbody

import (
	"bytes"
	"strconv"
)

// Flat is a body of a frequent request. [Decode] reads it without reflection if it has only the listed
// members, with texts in ASCII and without escapes. All other input, and so every error, takes the
// general path.
type Flat interface {
	// Member returns the *string, *int64 or *bool that has this name, and its number below 64. The
	// pointer is nil for other names.
	Member(name []byte) (into any, number uint)
}

// readFlat reports whether it has read all data into the body. If not, the body may be changed.
func readFlat(data []byte, body Flat) bool {
	r := flatReader{data}
	if !r.skip("{") {
		return false
	}
	for seen := uint64(0); ; {
		name, ok := r.text()
		if !ok || !r.skip(":") {
			return false
		}
		into, number := body.Member(name)
		if seen&(1<<number) != 0 || !r.value(into) {
			return false
		}
		seen |= 1 << number
		if !r.skip(",") {
			return r.skip("}") && len(r.trimmed()) == 0
		}
	}
}

type flatReader struct{ rest []byte }

func (r *flatReader) trimmed() []byte {
	for len(r.rest) > 0 && isSpace(r.rest[0]) {
		r.rest = r.rest[1:]
	}
	return r.rest
}

// skip consumes white space, and the token if it follows.
func (r *flatReader) skip(token string) (found bool) {
	r.rest, found = bytes.CutPrefix(r.trimmed(), []byte(token))
	return found
}

func (r *flatReader) text() (text []byte, ok bool) {
	if !r.skip(`"`) {
		return nil, false
	}
	text, r.rest, ok = bytes.Cut(r.rest, []byte(`"`))
	return text, ok && isPlain(text)
}

func (r *flatReader) value(into any) bool {
	switch into := into.(type) {
	case *string:
		text, ok := r.text()
		*into = string(text)
		return ok
	case *bool:
		*into = r.skip("true")
		return *into || r.skip("false")
	case *int64:
		end := bytes.IndexFunc(r.trimmed(), func(c rune) bool { return c < '0' || c > '9' })
		if end < 1 || end > 1 && r.rest[0] == '0' {
			return false
		}
		n, err := strconv.ParseInt(string(r.rest[:end]), 10, 64)
		*into, r.rest = n, r.rest[end:]
		return err == nil
	}
	return false
}
