package textfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte-order mark in UTF-8.
const Mark = "\ufeff"

// HasMark reports whether the bytes begin with the byte-order mark of UTF-8 or UTF-16.
func HasMark(raw []byte) bool { return bytes.HasPrefix(raw, []byte(Mark)) || isUTF16(raw) }

func isUTF16(raw []byte) bool {
	return bytes.HasPrefix(raw, []byte("\xff\xfe")) || bytes.HasPrefix(raw, []byte("\xfe\xff"))
}

// decoder converts one text to UTF-8 with [unicode.BOMOverride], which never fails. So that no
// secret changes silently, decoder refuses the traces of a wrong encoding: invalid UTF-8, NUL, and
// U+FFFD in place of invalid UTF-16.
type decoder struct {
	transform.Transformer

	// unixLines converts CRLF and CR to LF.
	unixLines    bool
	begun, utf16 bool
	previous     rune
	lines        int
}

func newDecoder(unixLines bool) *decoder {
	return &decoder{Transformer: unicode.BOMOverride(transform.Nop), unixLines: unixLines}
}

// NewReader returns a reader that converts a stream of any length to UTF-8 with LF line endings, as
// [Document] does.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder(true)) }

// all decodes a complete text. It allocates its buffer only once, so that no stray copy of a secret
// stays in memory.
func (d *decoder) all(raw []byte) ([]byte, error) {
	// Two bytes of UTF-16 need up to three bytes in UTF-8.
	text := make([]byte, len(raw)*3/2+utf8.UTFMax)
	n, _, err := d.Transform(text, raw, true)
	if err != nil {
		clear(text)
		return nil, err
	}
	clear(text[n:])
	return text[:n], nil
}

// Transform implements transform.Transformer.
func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if !d.begun {
		d.utf16 = isUTF16(src)
		d.begun = len(src) >= 2
	}
	decoded, read, err := d.Transformer.Transform(dst, src, atEOF)
	for rest := dst[:decoded]; len(rest) > 0; {
		if !utf8.FullRune(rest) && (!atEOF || err != nil) {
			// Only UTF-8 can be cut here, and its bytes are those of src.
			return written, read - len(rest), cmp.Or(err, transform.ErrShortSrc)
		}
		r, size := utf8.DecodeRune(rest)
		if r == 0 || r == utf8.RuneError && (size == 1 || d.utf16) {
			return written, read, d.refuse(rest)
		}
		rest = rest[size:]
		written += d.write(dst[written:], r)
	}
	return written, read, err
}

func (d *decoder) write(dst []byte, r rune) int {
	previous := d.previous
	d.previous = r
	if d.unixLines && previous == '\r' && r == '\n' {
		return 0
	}
	convertsReturn := d.unixLines && r == '\r'
	if r == '\n' || convertsReturn {
		r = '\n'
		d.lines++
	}
	return utf8.EncodeRune(dst, r)
}

func (d *decoder) refuse(rest []byte) error {
	reason := "it may use a legacy code page"
	switch {
	case bytes.IndexByte(rest, 0) >= 0:
		reason = "it may be a binary file, UTF-32, or UTF-16 without a byte-order mark"
	case d.utf16:
		reason = "it has a UTF-16 byte-order mark, but a character is damaged or has another encoding"
	}
	return fmt.Errorf("%w (line %d): %s: save it as UTF-8", ErrEncoding, d.lines+1, reason)
}
