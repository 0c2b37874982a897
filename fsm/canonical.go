package fsm

import "google.golang.org/protobuf/encoding/protowire"

// field is a part of an encoded message.
type field struct {
	number  protowire.Number
	value   uint64 // of a number
	bytes   []byte // of bytes or a message
	encoded []byte // with the tag
}

// canonicalFields calls visit for each field of a message. It returns false if visit does, or if
// the message has other fields than these, another order, or empty fields. The types are by
// number: b for bytes, * for repeated bytes, n for a number.
func canonicalFields(message []byte, types string, visit func(field) bool) bool {
	for last := protowire.Number(0); len(message) > 0; {
		number, kind, tag := protowire.ConsumeTag(message)
		if tag < 0 || tag != protowire.SizeTag(number) || int(number) >= len(types) {
			return false
		}
		want := types[number]
		if number < last || number == last && want != '*' {
			return false
		}
		value, b, n := canonicalField(message[tag:], want, kind)
		if n <= 0 || !visit(field{number, value, b, message[:tag+n]}) {
			return false
		}
		message, last = message[tag+n:], number
	}
	return true
}

// canonicalField reads a field behind its tag, of length n. If n is not positive, the field
// has another type, is empty, or is longer than necessary.
func canonicalField(left []byte, want byte, kind protowire.Type) (value uint64, b []byte, n int) {
	switch {
	case want == 'n' && kind == protowire.VarintType:
		if value, n = protowire.ConsumeVarint(left); value != 0 && n == protowire.SizeVarint(value) {
			return value, nil, n
		}
	case (want == 'b' || want == '*') && kind == protowire.BytesType:
		if b, n = protowire.ConsumeBytes(left); n == protowire.SizeBytes(len(b)) && (len(b) > 0 || want == '*') {
			return 0, b, n
		}
	}
	return 0, nil, 0
}
