package fsm

import (
	"slices"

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
