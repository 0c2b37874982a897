package message

import (
	"fmt"
	"strconv"
	"strings"
)

// Kind tells why a request has no signing root.
type Kind int

const (
	// Malformed means that the request has invalid JSON, an unknown type, or a missing or invalid
	// field.
	Malformed Kind = iota + 1
	// Incomplete means that the request has no fork_info, or does not have the payload that its
	// type requires.
	Incomplete
	// WrongRoot means that the signing root in the request differs from the computed one.
	WrongRoot
	// NotSigned means that this signer does not sign messages of this type.
	NotSigned
)

// Error is the type of all errors of this package. It quotes at most a few bytes of the request.
type Error struct {
	Kind Kind
	// Field is the path of the field, for example attestation.target.epoch. It can be empty.
	Field  string
	Detail string
}

func (e *Error) Error() string {
	if e.Field == "" {
		return e.Detail
	}
	return e.Field + ": " + e.Detail
}

func malformed(format string, args ...any) *Error {
	return &Error{Kind: Malformed, Detail: fmt.Sprintf(format, args...)}
}

// withField prepends name to the error's field path.
func (e *Error) withField(name string) *Error {
	if e.Field != "" && !strings.HasPrefix(e.Field, "[") {
		name += "."
	}
	e.Field = name + e.Field
	return e
}

// withIndex prepends an array index to the error's field path.
func (e *Error) withIndex(i uint64) *Error { return e.withField("[" + strconv.FormatUint(i, 10) + "]") }

// maxQuoted is the maximum number of bytes that an error quotes.
const maxQuoted = 40

func quote(value []byte) string {
	if len(value) > maxQuoted {
		return strconv.Quote(string(value[:maxQuoted])) + "…"
	}
	return strconv.Quote(string(value))
}
