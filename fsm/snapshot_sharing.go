package fsm

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// sharing makes rows that are decoded one by one share equal values, as rows made by commands
// do: keys share the holder, other rows share public keys with the keys' rows.
type sharing struct {
	txn    *memdb.Txn
	pods   map[podIdentity]*fsmpb.Pod
	caller *fsmpb.Caller // of the last audit record
}

type podIdentity struct{ namespace, name, uid string }

func (s *sharing) share(row any) {
	switch r := row.(type) {
	case *fsmpb.Key:
		r.Holder = s.pod(r.GetHolder())
	case *fsmpb.Allocation:
		r.Pod = s.pod(r.GetPod())
		r.Keys = s.pubkeys(r.GetKeys())
	case *fsmpb.Request:
		r.Reserved = s.pubkeys(r.GetReserved())
	case *fsmpb.Audit:
		if !proto.Equal(s.caller, r.GetCaller()) {
			s.caller = r.GetCaller()
		}
		r.Caller = s.caller
	case *packedDeposit:
		r.key = (*[PubkeyLength]byte)(s.pubkey(r.key[:]))
	}
}

// pod returns the first equal one.
func (s *sharing) pod(p *fsmpb.Pod) *fsmpb.Pod {
	if p == nil || len(p.ProtoReflect().GetUnknown()) > 0 {
		return p
	}
	id := podIdentity{p.GetNamespace(), p.GetName(), p.GetUid()}
	if known, ok := s.pods[id]; ok {
		return known
	}
	s.pods[id] = p
	return p
}

func (s *sharing) pubkeys(list [][]byte) [][]byte {
	list = slices.Clone(list) // without the spare capacity of decoding
	for i, pubkey := range list {
		list[i] = s.pubkey(pubkey)
	}
	return list
}

func (s *sharing) pubkey(pubkey []byte) []byte {
	if k := first[*fsmpb.Key](s.txn, tableKeys, pubkey); k != nil {
		return k.GetPubkey()
	}
	return pubkey
}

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
		message = message[tag+n:]
		last = number
	}
	return true
}

// canonicalField reads a field behind its tag, of length n. If n is not positive, the field
// has another type, is empty, or is longer than necessary.
func canonicalField(left []byte, want byte, kind protowire.Type) (value uint64, b []byte, n int) {
	switch {
	case want == 'n' && kind == protowire.VarintType:
		value, n = protowire.ConsumeVarint(left)
		if value != 0 && n == protowire.SizeVarint(value) {
			return value, nil, n
		}
	case (want == 'b' || want == '*') && kind == protowire.BytesType:
		b, n = protowire.ConsumeBytes(left)
		if n == protowire.SizeBytes(len(b)) && (len(b) > 0 || want == '*') {
			return 0, b, n
		}
	}
	return 0, nil, 0
}
