// Package textfile reads the text that users provide: mnemonics, passwords, tokens, PEM, JSON and
// YAML. Editors and shells save the same text with different encodings and line endings, and all of
// these must give the same result. Any file can contain a secret, so errors do not quote the text.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// These are the maximum file sizes in bytes.
const (
	// MaxSize is the limit for a mnemonic or a password.
	MaxSize = 16 << 10
	// MaxDocument is the limit for PEM, JSON, YAML and INI files.
	MaxDocument = 16 << 20
)

var (
	// ErrEmpty says that a file contains only empty lines.
	ErrEmpty = errors.New("the file is empty")
	// ErrEncoding says that the encoding of a file is unknown.
	ErrEncoding = errors.New("the file is not text in UTF-8")
)

// Read returns the content of a file of at most MaxSize bytes. The caller clears the result.
func Read(name string) ([]byte, error) { return ReadUpTo(name, MaxSize) }

// ReadUpTo returns the content of a file of at most limit bytes. The caller clears the result.
func ReadUpTo(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return ReadAll(f, name, limit)
}

// ReadAll reads r to its end, and fails if r has more than limit bytes. The name is used in errors.
// The caller clears the result.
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

// Decode converts raw to UTF-8 and returns it in a new slice. It accepts UTF-8 with and without a
// byte-order mark, and UTF-16 with one. Trailing line ends and blank lines are removed; other
// trailing blanks are kept, since they can be part of a password. Errors are ErrEmpty or wrap
// ErrEncoding.
func Decode(raw []byte) ([]byte, error) {
	text, err := newDecoder(false).all(raw)
	if err != nil {
		return nil, err
	}
	text = trimLines(text)
	if len(text) == 0 {
		return nil, ErrEmpty
	}
	return text, nil
}

// Document converts raw to UTF-8 for a parser, such as a JSON or YAML parser. It accepts the same
// encodings as [Decode], but converts every line ending to LF and trims nothing. Errors wrap
// ErrEncoding.
func Document(raw []byte) ([]byte, error) { return newDecoder(true).all(raw) }

// ReadDocument reads a file of at most MaxDocument bytes and decodes it with [Document]. Errors
// name the file.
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
