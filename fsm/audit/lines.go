package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"
)

// MaxLine is the maximum length of a line, in bytes. Records are much shorter.
const MaxLine = 1 << 20

// Gap says that a file lacks the records from First to Last, both included. If First is after Last,
// no record is missing, but the next record does not continue the hash chain of the previous ones.
type Gap struct {
	First  uint64 `json:"first"`
	Last   uint64 `json:"last"`
	Reason string `json:"reason"`
	// Anchor is the hash of the record with the sequence number Last, if it is known. The hash
	// chain continues from it after the gap.
	Anchor Hash `json:"anchor"`
}

// Line is a line of an audit file: a record or a gap.
type Line struct {
	Record *Record
	Gap    *Gap
}

// ErrLine means that a line is neither a record nor a gap.
var ErrLine = errors.New("not a line of an audit file")

// ErrTorn means that the last line is incomplete: its writer was interrupted, or is writing
// now.
var ErrTorn = errors.New("the last line is torn")

type gapLine struct {
	Gap *Gap `json:"gap"`
}

// Encode returns the line as JSON, with its line break.
func (l Line) Encode() ([]byte, error) { return l.Append(nil) }

// Append appends the result of [Line.Encode] to the slice.
func (l Line) Append(to []byte) ([]byte, error) {
	text, err := json.Marshal(l.value())
	if err != nil {
		return nil, fmt.Errorf("encode a line of an audit file: %w", err)
	}
	to = append(to, text...)
	return append(to, '\n'), nil
}

// value returns what is written as JSON. A missing caller is written as {} and not as null, because
// [ParseLine] accepts only one encoding of each record.
func (l Line) value() any {
	if l.Gap != nil {
		return gapLine{l.Gap}
	}
	r := *l.Record
	if r.Caller == nil {
		r.Caller = map[string]string{}
	}
	return r
}

// ParseLine reads a line without its line break. Its JSON must be exactly what [Line.Encode]
// writes, so that nobody can add content that the record's hash does not cover.
func ParseLine(text []byte) (Line, error) {
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return Line{}, fmt.Errorf("%w: it is not text in UTF-8", ErrLine)
	}
	l := Line{Record: &Record{}}
	var value any = l.Record
	if bytes.HasPrefix(text, []byte(`{"gap":`)) {
		l = Line{Gap: &Gap{}}
		value = &gapLine{l.Gap}
	}
	if err := json.Unmarshal(text, value); err != nil {
		// The error is not wrapped, because it quotes the line.
		return Line{}, fmt.Errorf("%w: invalid JSON, or a value in the wrong format", ErrLine)
	}
	again, err := l.Encode()
	if err != nil || !bytes.Equal(bytes.TrimSuffix(again, []byte("\n")), text) {
		return Line{}, fmt.Errorf("%w: it is not written the way that Keysteward writes it", ErrLine)
	}
	return l, nil
}

// ReadLines iterates over the lines of an audit file, and ends at the first error. That error is
// [ErrLine] with the line's number, [ErrTorn] after all complete lines, or a read error.
func ReadLines(in io.Reader) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		r := bufio.NewReaderSize(in, 1<<16)
		for n := 1; ; n++ {
			text, err := readLine(r)
			if errors.Is(err, io.EOF) && len(text) == 0 {
				return
			}
			switch {
			case err == nil && len(bytes.TrimSpace(text)) == 0:
				continue
			case errors.Is(err, io.EOF):
				err = fmt.Errorf("line %d: %w", n, ErrTorn)
			case err != nil:
				err = fmt.Errorf("line %d: %w", n, err)
			}
			var l Line
			if err == nil {
				l, err = ParseLine(text)
				if err != nil {
					err = fmt.Errorf("line %d: %w", n, err)
				}
			}
			if !yield(l, err) || err != nil {
				return
			}
		}
	}
}

// readLine returns a line without its line break. At the end of the file it returns io.EOF, with
// the bytes after the last line break.
func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case len(line) > MaxLine:
			return nil, fmt.Errorf("%w: it has more than %d bytes", ErrLine, MaxLine)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil:
			return line, err
		}
		return bytes.TrimSuffix(line[:len(line)-1], []byte("\r")), nil
	}
}
