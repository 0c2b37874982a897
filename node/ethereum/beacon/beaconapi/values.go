package beaconapi

import (
	"encoding/hex"
	"fmt"
	"math"
	mathbits "math/bits"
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

// FarFuture is FAR_FUTURE_EPOCH of the consensus specifications. It marks an event that is not
// scheduled.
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

// Bits is a bit list or bit vector of SSZ. It also serves as a set of validator indexes.
type Bits []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bits) UnmarshalText(text []byte) (err error) {
	*b, err = hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	return err
}

// Has reports whether bit i is set. Bits beyond the end are not.
func (b *Bits) Has(i uint64) bool { return i/8 < uint64(len(*b)) && (*b)[i/8]>>(i%8)&1 == 1 }

// Set grows the vector if necessary.
func (b *Bits) Set(i uint64) {
	if size := uint64(len(*b)); i/8 >= size {
		*b = append(*b, make([]byte, i/8+1-size)...)
	}
	(*b)[i/8] |= 1 << (i % 8)
}

// Merge sets all bits that are set in other.
func (b *Bits) Merge(other Bits) {
	*b = append(*b, make([]byte, max(0, len(other)-len(*b)))...)
	for i, octet := range other {
		(*b)[i] |= octet
	}
}

// Count returns the number of bits that are set.
func (b *Bits) Count() (n int) {
	for _, octet := range *b {
		n += mathbits.OnesCount8(octet)
	}
	return n
}

// listLength returns the length of a bit list, which its highest bit marks. It returns -1 if that
// mark is missing.
func (b *Bits) listLength() int {
	last := len(*b) - 1
	if last < 0 || (*b)[last] == 0 {
		return -1
	}
	return 8*last + mathbits.Len8((*b)[last]) - 1
}
