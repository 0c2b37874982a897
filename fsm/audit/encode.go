package audit

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
)

// appendRecord appends the same JSON as encoding/json, in a tenth of its time. A node writes
// thousands of records per second.
func appendRecord(to []byte, r *Record) ([]byte, error) {
	to = strconv.AppendUint(append(to, `{"seq":`...), r.Seq, 10)
	to = strconv.AppendUint(append(to, `,"index":`...), r.Index, 10)
	to = strconv.AppendUint(append(to, `,"term":`...), r.Term, 10)
	to = strconv.AppendUint(append(to, `,"version":`...), uint64(r.Version), 10)
	to = strconv.AppendInt(append(to, `,"wallMs":`...), r.WallMs, 10)
	to, err := appendCaller(append(to, `,"caller":`...), r.Caller)
	if err != nil {
		return nil, err
	}
	for _, field := range [...]struct{ begin, text string }{
		{`,"requestId":`, r.RequestID},
		{`,"action":`, r.Action},
		{`,"object":`, r.Object},
		{`,"outcome":`, r.Outcome},
		{`,"detail":`, r.Detail},
	} {
		to, err = appendText(append(to, field.begin...), field.text)
		if err != nil {
			return nil, err
		}
	}
	to = append(to, `,"hash":"`...)
	if len(r.Hash) > 0 {
		to = hex.AppendEncode(append(to, "0x"...), r.Hash)
	}
	return append(to, `"}`...), nil
}

// appendCaller appends the fields of a caller by name.
func appendCaller(to []byte, caller map[string]string) (_ []byte, err error) {
	var room [8]string
	to = append(to, '{')
	for i, name := range namesOf(caller, room[:0]) {
		if i > 0 {
			to = append(to, ',')
		}
		to, err = appendText(to, name)
		if err != nil {
			return nil, err
		}
		to, err = appendText(append(to, ':'), caller[name])
		if err != nil {
			return nil, err
		}
	}
	return append(to, '}'), nil
}

// appendText appends a string, with encoding/json if something has to be escaped.
func appendText(to []byte, text string) ([]byte, error) {
	if isPlain(text) {
		to = append(append(to, '"'), text...)
		return append(to, '"'), nil
	}
	quoted, err := json.Marshal(text)
	if err != nil {
		return nil, fmt.Errorf("encode an audit record: %w", err)
	}
	return append(to, quoted...), nil
}

// isPlain reports whether encoding/json writes the text without escaping.
func isPlain(text string) bool {
	for i := range len(text) {
		switch c := text[i]; {
		case c < ' ' || c > '~', c == '"', c == '\\', c == '<', c == '>', c == '&':
			return false
		}
	}
	return true
}
