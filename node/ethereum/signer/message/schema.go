package message

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/node/ethereum/validator/ssz"
)

// schema is an SSZ type. It reads a value from JSON and returns its hash tree root.
type schema interface {
	read(r *reader) ([32]byte, *Error)
}

// newTree returns a Merkle tree for up to limit chunks. A limit of 0 selects a progressive tree,
// which is unbounded.
func newTree(limit uint64) ssz.Tree {
	if limit == 0 {
		return ssz.NewProgressiveTree()
	}
	return ssz.NewTree(limit)
}

// uint64s is the schema of a uint64. It accepts a decimal string or a JSON number.
type uint64s struct{}

func (uint64s) read(r *reader) ([32]byte, *Error) {
	n, err := r.uint64()
	return ssz.Uint64(n), err
}

func (r *reader) uint64() (uint64, *Error) {
	digits, err := r.digits()
	if err != nil {
		return 0, err
	}
	n, wrong := strconv.ParseUint(string(digits), 10, 64)
	if wrong != nil {
		return 0, malformed("%s exceeds a uint64", quote(digits))
	}
	return n, nil
}

// uint16s is the schema of a uint16, whose root is that of a uint64 with the same value.
type uint16s struct{}

func (uint16s) read(r *reader) ([32]byte, *Error) {
	n, err := r.uint64()
	if err == nil && n > math.MaxUint16 {
		err = malformed("%d exceeds a uint16", n)
	}
	return ssz.Uint64(n), err
}

// digits reads a decimal number, which may be in quotes.
func (r *reader) digits() (digits []byte, err *Error) {
	bare := r.peek() != '"'
	if bare {
		digits = r.literal()
	} else {
		digits, err = r.rawString()
		if err != nil {
			return nil, err
		}
	}
	zeros := bare && len(digits) > 1 && digits[0] == '0' // JSON forbids leading zeros in a number.
	if len(digits) == 0 || zeros || bytes.ContainsFunc(digits, func(c rune) bool { return c < '0' || c > '9' }) {
		return nil, malformed("expected decimal digits, got %s", quote(digits))
	}
	return digits, nil
}

// uint256s is the schema of a uint256, which is written as a decimal string.
type uint256s struct{}

func (uint256s) read(r *reader) ([32]byte, *Error) {
	var chunk [32]byte
	digits, err := r.digits()
	if err != nil {
		return chunk, err
	}
	n := new(big.Int)
	const maxDigits = 78
	if len(digits) <= maxDigits {
		n.SetString(string(digits), 10)
	}
	if len(digits) > maxDigits || n.BitLen() > 256 {
		return chunk, malformed("%s exceeds a uint256", quote(digits))
	}
	n.FillBytes(chunk[:])
	slices.Reverse(chunk[:])
	return chunk, nil
}

// texts is the schema of a string that is not part of the signed object. Its root is always zero.
type texts struct{}

func (texts) read(r *reader) ([32]byte, *Error) {
	_, err := r.text()
	return [32]byte{}, err
}

type booleans struct{}

func (booleans) read(r *reader) ([32]byte, *Error) {
	switch value := r.literal(); string(value) {
	case "true":
		return [32]byte{1}, nil
	case "false":
		return [32]byte{}, nil
	default:
		return [32]byte{}, malformed("expected true or false, got %s", quote(value))
	}
}

// hex reads a string of hexadecimal digits, and strips the 0x prefix if there is one.
func (r *reader) hex() ([]byte, *Error) {
	digits, err := r.rawString()
	if err == nil && len(digits) > 1 && digits[0] == '0' && digits[1] == 'x' {
		digits = digits[2:]
	}
	return digits, err
}

// addBytes splits data into 32-byte chunks and adds them to the tree. It pads the last chunk with
// zeros.
func addBytes(tree *ssz.Tree, data []byte) {
	for len(data) > 0 {
		var chunk [32]byte
		data = data[copy(chunk[:], data):]
		tree.Add(chunk)
	}
}

// addHex decodes hexadecimal digits and adds the bytes to the tree in 32-byte chunks. It decodes
// one chunk at a time, to avoid a copy of the whole value.
func addHex(tree *ssz.Tree, digits []byte) *Error {
	for len(digits) > 0 {
		var chunk [32]byte
		part := digits[:min(len(digits), 2*len(chunk))]
		if _, err := hex.Decode(chunk[:], part); err != nil {
			return malformed("expected hexadecimal digits, got %s", quote(part))
		}
		tree.Add(chunk)
		digits = digits[len(part):]
	}
	return nil
}

// vector is the schema of a fixed-length byte or bit vector. vector(n) is n bytes long.
type vector uint64

func (size vector) read(r *reader) ([32]byte, *Error) {
	digits, err := r.hex()
	if err == nil && uint64(len(digits)) != 2*uint64(size) {
		err = malformed("expected %d bytes, got %s", size, quote(digits))
	}
	if err != nil {
		return [32]byte{}, err
	}
	tree := ssz.NewTree(uint64(size+31) / 32)
	err = addHex(&tree, digits)
	return tree.Root(), err
}

// byteList is the schema of a list of bytes. byteList(n) allows at most n bytes, and byteList(0)
// has no limit.
type byteList uint64

func (limit byteList) read(r *reader) ([32]byte, *Error) {
	digits, err := r.hex()
	if err != nil {
		return [32]byte{}, err
	}
	length := uint64(len(digits)) / 2
	if limit > 0 && length > uint64(limit) {
		return [32]byte{}, malformed("%d bytes exceed the limit of %d", length, limit)
	}
	tree := newTree((uint64(limit) + 31) / 32)
	err = addHex(&tree, digits)
	return ssz.Pair(tree.Root(), ssz.Uint64(length)), err
}

// bitlist is the schema of a list of bits. bitlist(n) allows at most n bits, and bitlist(0) has no
// limit. In the encoding, the highest set bit marks the end of the list.
type bitlist uint64

func (limit bitlist) read(r *reader) ([32]byte, *Error) {
	digits, wrong := r.hex()
	if wrong != nil {
		return [32]byte{}, wrong
	}
	data, err := hex.DecodeString(string(digits))
	if err != nil || len(data) == 0 || data[len(data)-1] == 0 {
		return [32]byte{}, malformed("expected a bitlist, got %s", quote(digits))
	}
	last := &data[len(data)-1]
	end := bits.Len8(*last) - 1
	*last ^= 1 << end
	length := uint64(len(data)-1)*8 + uint64(end) //nolint:gosec // 0 to 7
	if limit > 0 && length > uint64(limit) {
		return [32]byte{}, malformed("%d bits exceed the limit of %d", length, limit)
	}
	tree := newTree((uint64(limit) + 255) / 256)
	addBytes(&tree, data[:(length+7)/8])
	return ssz.Pair(tree.Root(), ssz.Uint64(length)), nil
}

// list is a list of at most limit elements. If vector is set, it must have exactly limit elements.
type list struct {
	element schema
	limit   uint64
	vector  bool
}

func (l list) read(r *reader) ([32]byte, *Error) {
	tree := newTree(l.limit)
	length := uint64(0)
	for i, err := range r.elements(l.limit) {
		if err != nil {
			return [32]byte{}, err
		}
		root, err := l.element.read(r)
		if err != nil {
			return root, err.withIndex(i)
		}
		tree.Add(root)
		length++
	}
	if !l.vector {
		return ssz.Pair(tree.Root(), ssz.Uint64(length)), nil
	}
	if length < l.limit {
		return [32]byte{}, malformed("expected %d elements, got %d", l.limit, length)
	}
	return tree.Root(), nil
}

// uint64List is the schema of a list of uint64 values. uint64List(n) allows at most n values.
type uint64List uint64

func (limit uint64List) read(r *reader) ([32]byte, *Error) {
	var packed []byte
	for i, err := range r.elements(uint64(limit)) {
		if err != nil {
			return [32]byte{}, err
		}
		n, err := r.uint64()
		if err != nil {
			return [32]byte{}, err.withIndex(i)
		}
		packed = binary.LittleEndian.AppendUint64(packed, n)
	}
	tree := newTree((uint64(limit) + 3) / 4)
	addBytes(&tree, packed)
	return ssz.Pair(tree.Root(), ssz.Uint64(uint64(len(packed))/8)), nil
}
