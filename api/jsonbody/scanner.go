package jsonbody

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"reflect"

	"github.com/keysteward/keysteward/api/problem"
)

// scanner finds what the standard decoder accepts in a valid JSON text: unknown, duplicate and
// miscapitalized names, and arrays of anything but strings. It also names the field with invalid
// base64.
type scanner struct {
	rest    []byte
	decoded bool // base64 is valid
}

// next skips white space and returns the next byte.
func (s *scanner) next() byte {
	for isSpace(s.rest[0]) {
		s.rest = s.rest[1:]
	}
	return s.rest[0]
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' }

// more moves to the next element of an object or array. After the last one it moves past the closing
// bracket and returns false.
func (s *scanner) more() bool {
	before := s.next() // an opening bracket, a comma or a closing bracket
	s.rest = s.rest[1:]
	if before == '}' || before == ']' {
		return false
	}
	if next := s.next(); next != '}' && next != ']' {
		return true
	}
	s.rest = s.rest[1:] // an empty object or array
	return false
}

func (s *scanner) object(of *shape, path string) error {
	for seen := uint64(0); s.more(); {
		name := s.text()
		m, known := of.of[string(name)]
		if !known {
			return problem.BadField(problem.QuoteName(string(name)), "unknown field")
		}
		if seen&m.bit != 0 {
			return problem.BadField(string(name), "duplicate")
		}
		seen |= m.bit
		s.next()
		s.rest = s.rest[1:] // the colon
		if err := s.value(m.shape, path, name); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) value(of *shape, path string, name []byte) error {
	switch s.next() {
	case '{':
		if of.is.Kind() != reflect.Struct {
			return problem.BadField(string(name), "unexpected object")
		}
		return s.object(of, path+string(name)+".")
	case '[':
		if of.is != reflect.TypeFor[[]string]() {
			return problem.BadField(string(name), "unexpected array")
		}
		for s.more() {
			if s.next() != '"' {
				return problem.BadField(string(name), "expected an array of strings")
			}
			s.text()
		}
	case '"':
		text := s.text()
		if s.decoded || of.is != reflect.TypeFor[[]byte]() {
			return nil
		}
		if _, err := base64.StdEncoding.DecodeString(string(text)); err != nil {
			return problem.BadField(path+string(name), "not base64 (RFC 4648, section 4, with padding)")
		}
	default: // a number, true, false or null
		s.rest = s.rest[bytes.IndexAny(s.rest, ",]} \n\r\t"):]
	}
	return nil
}

// text consumes a string and returns its value.
func (s *scanner) text() []byte {
	end := 1
	for ; s.rest[end] != '"'; end++ {
		if s.rest[end] == '\\' {
			end++
		}
	}
	quoted := s.rest[:end+1]
	s.rest = s.rest[end+1:]
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1:end]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // valid, see above
	return []byte(text)
}
