package beaconapi

import (
	"encoding/hex"
	mathbits "math/bits"
	"strings"
)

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
	for i, eight := range other {
		(*b)[i] |= eight
	}
}

// Count returns the number of bits that are set.
func (b *Bits) Count() (n int) {
	for _, eight := range *b {
		n += mathbits.OnesCount8(eight)
	}
	return n
}

// listLength returns the length of a bit list, which its highest bit marks. It returns -1 if that mark is missing.
func (b *Bits) listLength() int {
	last := len(*b) - 1
	if last < 0 || (*b)[last] == 0 {
		return -1
	}
	return 8*last + mathbits.Len8((*b)[last]) - 1
}
