package signinghistory

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/textfile"
)

// text is a JSON string or number.
type text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *text) UnmarshalJSON(data []byte) error {
	if len(data) > 0 && data[0] != '"' {
		*t = text(data)
		return nil
	}
	return json.Unmarshal(data, (*string)(t))
}

// number is a slot or an epoch. EIP-3076 specifies a string, but some programs write a JSON number.
type number uint64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(data []byte) error {
	var t text
	if err := t.UnmarshalJSON(data); err != nil {
		return err
	}
	value, err := strconv.ParseUint(string(t), 10, 64)
	if err != nil {
		return displayableError{fmt.Errorf("%s is not a slot or epoch", textfile.Quote(string(t))), string(data)}
	}
	*n = number(value)
	return nil
}

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) {
	return strconv.AppendQuote(nil, strconv.FormatUint(uint64(n), 10)), nil
}

// root is a 32-byte hash, written in hexadecimal. It is empty if the file omits it.
type root []byte

// MarshalText implements encoding.TextMarshaler.
func (r root) MarshalText() ([]byte, error) { return []byte("0x" + hex.EncodeToString(r)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *root) UnmarshalText(data []byte) error {
	*r = nil
	if len(data) == 0 {
		return nil
	}
	decoded, err := hex.DecodeString(strings.TrimPrefix(string(data), "0x"))
	if err != nil || len(decoded) != 32 {
		return displayableError{
			fmt.Errorf("a value of %d characters is not a root of 32 bytes", len(data)), `"` + string(data) + `"`,
		}
	}
	*r = decoded
	return nil
}
