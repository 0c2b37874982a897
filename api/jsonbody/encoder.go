package jsonbody

import (
	"cmp"
	"encoding/json"
	"strconv"
	"time"
)

// Encoder writes the same bytes as encoding/json, without reflection, for the answers to frequent
// requests. Its zero value is ready. A name is given as it is written, such as `,"fence":`.
type Encoder struct {
	data []byte
	err  error
}

// Encodable is an answer that writes itself.
type Encodable interface {
	// EncodeJSON writes one JSON value.
	EncodeJSON(e *Encoder)
}

// usualAnswer is the size of an allocation with one key.
const usualAnswer = 384

// Marshal is json.Marshal, but an [Encodable] writes itself.
func Marshal(v any) ([]byte, error) {
	own, ok := v.(Encodable)
	if !ok {
		return json.Marshal(v)
	}
	e := Encoder{data: make([]byte, 0, usualAnswer)}
	own.EncodeJSON(&e)
	return e.data, e.err
}

// Raw writes punctuation.
func (e *Encoder) Raw(text string) { e.data = append(e.data, text...) }

// Text writes a string.
func (e *Encoder) Text(name, text string) {
	if !isPlain(text) {
		e.Value(name, text)
		return
	}
	e.data = append(append(append(append(e.data, name...), '"'), text...), '"')
}

// Texts writes an array of strings.
func (e *Encoder) Texts(name string, texts []string) {
	if len(texts) == 0 {
		e.Value(name, texts)
		return
	}
	e.Raw(name)
	before := "["
	for _, text := range texts {
		e.Text(before, text)
		before = ","
	}
	e.Raw("]")
}

// Int writes a number.
func (e *Encoder) Int(name string, n int64) {
	e.data = strconv.AppendInt(append(e.data, name...), n, 10)
}

// Bool writes true or false.
func (e *Encoder) Bool(name string, b bool) { e.data = strconv.AppendBool(append(e.data, name...), b) }

// Time writes a time as RFC 3339 defines it.
func (e *Encoder) Time(name string, t time.Time) {
	data, err := t.AppendText(append(append(e.data, name...), '"'))
	e.data, e.err = data, cmp.Or(e.err, err)
	e.Raw(`"`)
}

// Value writes any value, with reflection.
func (e *Encoder) Value(name string, v any) {
	value, err := json.Marshal(v)
	e.data, e.err = append(append(e.data, name...), value...), cmp.Or(e.err, err)
}

// isPlain reports whether encoding/json reads and writes the text as it is.
func isPlain[T string | []byte](text T) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case c < ' ' || c > '~', c == '"', c == '\\', c == '<', c == '>', c == '&':
			return false
		}
	}
	return true
}
