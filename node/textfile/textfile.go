// Package textfile reads the text that users provide: mnemonics, passwords, tokens, PEM, JSON and
// YAML. Editors and shells save the same text in different encodings and line ends; all of them
// must give the same result. Any file can contain a secret, so errors contain nothing of the text.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// Maximum file sizes in bytes.
const (
	// MaxSize is for a mnemonic or password.
	MaxSize = 16 << 10
	// MaxDocument is for PEM, JSON, YAML and INI.
	MaxDocument = 16 << 20
)

var (
	// ErrEmpty says that a file contains only empty lines.
	ErrEmpty = errors.New("the file is empty")
	// ErrEncoding says that the encoding of a file is unknown.
	ErrEncoding = errors.New("the file is not text in UTF-8")
)

// Read returns the bytes of a file of at most MaxSize. The caller clears them.
func Read(name string) ([]byte, error) { return ReadUpTo(name, MaxSize) }

// ReadUpTo is Read with another limit.
func ReadUpTo(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return ReadAll(f, name, limit)
}

// ReadAll is ReadUpTo for an open file.
func ReadAll(r io.Reader, name string, limit int) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(raw) > limit {
		err = fmt.Errorf("%s has more than %d bytes", name, limit)
	}
	if err != nil {
		clear(raw)
		return nil, err
	}
	return raw, nil
}

// Decode returns the text in UTF-8, in new memory. It accepts UTF-8 with and without a
// byte-order mark, and UTF-16 and UTF-32 with one. Trailing line ends and blank lines are removed;
// other trailing blanks are kept, since they can be part of a password. Errors are ErrEmpty
// or wrap ErrEncoding.
func Decode(raw []byte) ([]byte, error) {
	text, err := new(decoder).all(raw)
	if err != nil {
		return nil, err
	}
	text = trimLines(text)
	if len(text) == 0 {
		return nil, ErrEmpty
	}
	return text, nil
}

// Document is Decode for the input of a parser: every line end becomes LF, and nothing is trimmed.
// Errors wrap ErrEncoding.
func Document(raw []byte) ([]byte, error) { return (&decoder{unixLines: true}).all(raw) }

// ReadDocument returns the Document in a file of at most MaxDocument. Errors name the file.
func ReadDocument(name string) ([]byte, error) { return readWith(name, Document) }

func readWith(name string, decode func([]byte) ([]byte, error)) ([]byte, error) {
	raw, err := ReadUpTo(name, MaxDocument)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	text, err := decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// trimLines removes trailing line ends and blank lines.
func trimLines(text []byte) []byte {
	for {
		text = bytes.TrimRight(text, "\r\n")
		last := bytes.LastIndexAny(text, "\r\n") + 1
		if last == 0 || len(bytes.TrimSpace(text[last:])) > 0 {
			return text
		}
		text = text[:last]
	}
}
