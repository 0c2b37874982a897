package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

// Mark is the byte-order mark in UTF-8.
const Mark = "\ufeff"

// invalid is the value that the decoder uses for bytes that do not encode a character.
const invalid rune = -1

type encoding struct {
	mark  string
	unit  int // unit is the size of a code unit in bytes.
	order binary.ByteOrder
}

// encodingOf detects the encoding from the byte-order mark, and assumes UTF-8 if there is none. It
// needs the first four bytes of the text.
func encodingOf(start []byte) encoding {
	for _, e := range [...]encoding{
		// UTF-32 comes first, because its little-endian mark begins with the mark of UTF-16.
		{"\xff\xfe\x00\x00", 4, binary.LittleEndian},
		{"\x00\x00\xfe\xff", 4, binary.BigEndian},
		{"\xff\xfe", 2, binary.LittleEndian},
		{"\xfe\xff", 2, binary.BigEndian},
		{Mark, 1, nil},
	} {
		if bytes.HasPrefix(start, []byte(e.mark)) {
			return e
		}
	}
	return encoding{unit: 1}
}

// HasMark reports whether the bytes begin with a byte-order mark.
func HasMark(raw []byte) bool { return encodingOf(raw).mark != "" }

// next returns the first character and its size, which is 0 if the character is incomplete.
func (e *encoding) next(src []byte) (r rune, size int) {
	switch {
	case len(src) < e.unit, e.unit == 1 && !utf8.FullRune(src):
		return invalid, 0
	case e.unit == 1:
		r, size = utf8.DecodeRune(src)
		if r == utf8.RuneError && size == 1 {
			r = invalid
		}
		return r, size
	case e.unit == 4:
		return rune(e.order.Uint32(src)), 4 //nolint:gosec // the caller checks the range
	}
	r = rune(e.order.Uint16(src))
	if !utf16.IsSurrogate(r) {
		return r, 2
	}
	if len(src) < 4 {
		return invalid, 0
	}
	r = utf16.DecodeRune(r, rune(e.order.Uint16(src[2:])))
	if r == utf8.RuneError {
		r = invalid
	}
	return r, 4
}

// decoder converts one text to UTF-8 and rejects invalid bytes. The decoders of x/text would
// replace them silently, which would change a secret.
type decoder struct {
	transform.NopResetter
	encoding

	// unixLines converts CRLF and CR to LF.
	unixLines bool
	previous  rune
	lines     int
}

// NewReader returns a reader that converts a stream of any length to UTF-8 with LF line endings, as
// [Document] does.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, &decoder{unixLines: true}) }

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
	return text[:n], nil
}

// Transform implements transform.Transformer.
func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if d.unit == 0 {
		if len(src) < 4 && !atEOF {
			return 0, 0, transform.ErrShortSrc
		}
		d.encoding = encodingOf(src)
		read = len(d.mark)
	}
	for read < len(src) {
		r, size := d.next(src[read:])
		switch {
		case size == 0 && !atEOF:
			return written, read, transform.ErrShortSrc
		case r == 0 || !utf8.ValidRune(r):
			return written, read, d.refuse(src[read:])
		case len(dst)-written < utf8.UTFMax:
			return written, read, transform.ErrShortDst
		}
		read += size
		written += d.write(dst[written:], r)
	}
	return written, read, nil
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
	case d.unit > 1:
		reason = fmt.Sprintf("it has a UTF-%d byte-order mark, but its content has another encoding", 8*d.unit)
	case bytes.IndexByte(rest, 0) >= 0:
		reason = "it may be a binary file, or UTF-32 or UTF-16 without a byte-order mark"
	}
	return fmt.Errorf("%w (line %d): %s: save it as UTF-8", ErrEncoding, d.lines+1, reason)
}
