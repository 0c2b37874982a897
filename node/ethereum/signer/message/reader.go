package message

import (
	"bytes"
	"encoding/json"
	"iter"
)

// reader reads JSON without copying it: a signing request can be megabytes long.
type reader struct {
	data    []byte
	offset  int
	minimal bool // minimal selects the minimal preset.
	saved   [savedFieldCount][32]byte
	// ignored counts the members of JSON objects that no schema names.
	ignored int
	// doubt says why the schema may not match the message's fork. It is empty if there is
	// no such reason.
	doubt string
}

// peek skips white space and returns the next byte, 0 at the end.
func (r *reader) peek() byte {
	for ; r.offset < len(r.data); r.offset++ {
		switch c := r.data[r.offset]; c {
		case ' ', '\t', '\r', '\n':
		default:
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c, and reports whether it did.
func (r *reader) accept(c byte) bool {
	if r.peek() != c {
		return false
	}
	r.offset++
	return true
}

// members yields the names of an object's members. The caller reads the member's value after each
// name. If the object is malformed, the last iteration yields an error.
func (r *reader) members() iter.Seq2[[]byte, *Error] {
	return func(yield func([]byte, *Error) bool) {
		if !r.accept('{') {
			yield(nil, r.unexpected("an object"))
			return
		}
		for first := true; ; first = false {
			more, err := r.more('}', first)
			ended := !more && err == nil
			if ended {
				return
			}
			var name []byte
			if err == nil {
				name, err = r.text()
			}
			if err == nil && !r.accept(':') {
				err = r.unexpected("a colon")
			}
			if !yield(name, err) || err != nil {
				return
			}
		}
	}
}

// elements yields the index of each element of an array, and the caller reads the element. It
// yields an error if the array has more than limit elements. A limit of 0 means no limit.
func (r *reader) elements(limit uint64) iter.Seq2[uint64, *Error] {
	return func(yield func(uint64, *Error) bool) {
		if !r.accept('[') {
			yield(0, r.unexpected("an array"))
			return
		}
		for i := uint64(0); ; i++ {
			more, err := r.more(']', i == 0)
			if more && limit > 0 && i == limit {
				err = malformed("more than %d elements", limit)
			}
			ended := !more && err == nil
			if ended || !yield(i, err) || err != nil {
				return
			}
		}
	}
}

// more reports whether the current object or array has another element, and consumes the comma
// before that element. bracket is the closing bracket of the object or array.
func (r *reader) more(bracket byte, first bool) (bool, *Error) {
	switch {
	case r.accept(bracket):
		return false, nil
	case first || r.accept(','):
		return true, nil
	}
	return false, r.unexpected("a comma or " + string(bracket))
}

// text reads a string.
func (r *reader) text() ([]byte, *Error) {
	inner, err := r.rawString()
	if err != nil {
		return nil, err
	}
	for _, c := range inner {
		if c == '\\' || c < ' ' {
			var text string
			if json.Unmarshal(r.data[r.offset-len(inner)-2:r.offset], &text) != nil {
				return nil, malformed("invalid JSON string %s", quote(inner))
			}
			return []byte(text), nil
		}
	}
	return inner, nil
}

// rawString reads a string without decoding its escapes. It is meant for hexadecimal and decimal
// digits, which clients never escape.
func (r *reader) rawString() ([]byte, *Error) {
	if r.peek() != '"' {
		return nil, r.unexpected("a string")
	}
	start := r.offset + 1
	for end := start; ; end++ {
		length := bytes.IndexByte(r.data[end:], '"')
		if length < 0 {
			r.offset = len(r.data)
			return nil, r.unexpected("")
		}
		end += length
		backslashes := 0
		for r.data[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			r.offset = end + 1
			return r.data[start:end], nil
		}
	}
}

// literal reads a number, true, false or null.
func (r *reader) literal() []byte {
	r.peek()
	start := r.offset
	for ; r.offset < len(r.data); r.offset++ {
		switch r.data[r.offset] {
		case ' ', '\t', '\r', '\n', ',', ':', '{', '}', '[', ']', '"':
			return r.data[start:r.offset]
		}
	}
	return r.data[start:]
}

// value reads any value and returns its bytes. It does not validate the value, but only matches
// quotes and counts brackets.
func (r *reader) value() ([]byte, *Error) {
	r.peek()
	start := r.offset
	for depth := 0; ; {
		switch r.peek() {
		case 0:
			return nil, r.unexpected("")
		case '"':
			if _, err := r.rawString(); err != nil {
				return nil, err
			}
		case '{', '[':
			depth++
			r.offset++
		case '}', ']':
			depth--
			r.offset++
		case ',', ':':
			r.offset++
		default:
			r.literal()
		}
		if depth <= 0 {
			return r.data[start:r.offset], nil
		}
	}
}

// skip discards the next value, but fails if it is not valid JSON.
func (r *reader) skip() *Error {
	value, err := r.value()
	if err == nil && !json.Valid(value) {
		err = malformed("invalid JSON: %s", quote(value))
	}
	return err
}

func (r *reader) unexpected(wanted string) *Error {
	if r.peek() == 0 {
		return malformed("incomplete JSON")
	}
	return malformed("expected %s, got %s", wanted, quote(r.data[r.offset:]))
}
