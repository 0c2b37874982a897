package beaconapi

import (
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Number is an unsigned integer, which the Beacon API encodes as a string. Older servers encode
// chain IDs as numbers.
type Number uint64

// UnmarshalJSON implements json.Unmarshaler.
func (n *Number) UnmarshalJSON(data []byte) error {
	text := string(data)
	if len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	value, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fmt.Errorf("%.40q is not an unsigned integer", text)
	}
	*n = Number(value)
	return nil
}

// FarFuture is FAR_FUTURE_EPOCH of the consensus specifications. It marks an event that is not scheduled.
const FarFuture Number = math.MaxUint64

// Bytes32 is a hash or withdrawal credentials.
type Bytes32 [32]byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes32) UnmarshalText(text []byte) error {
	decoded, err := hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	if err != nil || len(decoded) != len(b) {
		return fmt.Errorf("%.80q is not 32 bytes in hex", text)
	}
	*b = Bytes32(decoded)
	return nil
}

func (b *Bytes32) String() string { return "0x" + hex.EncodeToString(b[:]) }

// Address is an account on the execution layer.
type Address [20]byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Address) UnmarshalText(text []byte) error {
	var decoded Bits
	if decoded.UnmarshalText(text) != nil || len(decoded) != len(a) {
		return fmt.Errorf("%.80q is not an address", text)
	}
	*a = Address(decoded)
	return nil
}

func (a *Address) String() string { return validator.FormatAddress(*a) }
