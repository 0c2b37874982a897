package fsm

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// deduplicator deduplicates values while a snapshot is loaded, to save memory. All keys of one pod
// point to the same Pod message, and rows that refer to a key reuse the public key bytes of that
// key's row. Rows that are created by commands share these values too, but decoding alone would
// give each row its own copy.
type deduplicator struct {
	txn  *memdb.Txn
	pods map[podIdentity]*fsmpb.Pod
	// caller is the caller of the previous audit record.
	caller *fsmpb.Caller
}

type podIdentity struct{ namespace, name, uid string }

func (s *deduplicator) deduplicate(row any) {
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
	case *fsmpb.ObservedCredentials:
		r.Pubkey = s.pubkey(r.GetPubkey())
	case *packedDeposit:
		r.key = (*[PubkeyLength]byte)(s.pubkey(r.key[:]))
	}
}

// pod deduplicates Pod messages. It returns an earlier message that is equal to p, or p itself if
// there is none.
func (s *deduplicator) pod(p *fsmpb.Pod) *fsmpb.Pod {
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

func (s *deduplicator) pubkeys(list [][]byte) [][]byte {
	// The copy drops the spare capacity that decoding left.
	list = slices.Clone(list)
	for i, pubkey := range list {
		list[i] = s.pubkey(pubkey)
	}
	return list
}

func (s *deduplicator) pubkey(pubkey []byte) []byte {
	if k := rowByID(s.txn, tableKeys, pubkey); k != nil {
		return k.GetPubkey()
	}
	return pubkey
}

// wireField is one field of an encoded protobuf message.
type wireField struct {
	number protowire.Number
	// value is set if the field is an integer.
	value uint64
	// bytes is set for a byte string or a message.
	bytes []byte
	// encoded is the whole field, including its tag.
	encoded []byte
}

// canonicalFields calls visit for each field of a message. It returns false if visit does, or if a
// field is unexpected, out of order or empty. The string types has one character for each field
// number: b for bytes, * for repeated bytes, n for a number, and ? for a field that must not occur.
func canonicalFields(message []byte, types string, visit func(wireField) bool) bool {
	for last := protowire.Number(0); len(message) > 0; {
		number, kind, tag := protowire.ConsumeTag(message)
		if tag < 0 || tag != protowire.SizeTag(number) || int(number) >= len(types) {
			return false
		}
		want := types[number]
		wronglyRepeated := number == last && want != '*'
		if number < last || wronglyRepeated {
			return false
		}
		value, b, n := canonicalField(message[tag:], want, kind)
		if n <= 0 || !visit(wireField{number, value, b, message[:tag+n]}) {
			return false
		}
		message = message[tag+n:]
		last = number
	}
	return true
}

// canonicalField reads the value that follows a field's tag, and returns its encoded length as n.
// If n is not positive, the field has another type, is empty, or is not in its shortest encoding.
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
