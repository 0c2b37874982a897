package fsm

import (
	"encoding/binary"
	"fmt"
	"unique"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// packedDeposit is the compact form in which the table stores a finalized deposit. Almost every key
// has such a deposit, and they are rarely read. To save memory, the fields stay encoded, and equal
// values are shared between rows.
type packedDeposit struct {
	// key is the validator's public key. It is a pointer, so that it can share its memory with the
	// row in the table of keys.
	key *[PubkeyLength]byte
	// settings has the encoded amount, credentials, chain and account, which many deposits have in
	// common.
	settings unique.Handle[string]
	// own has the remaining encoded fields, which are specific to this deposit.
	own []byte
	// signed is the deposit's sort key in indexSigned.
	signed [16]byte
}

// These are field numbers of [fsmpb.Deposit].
const (
	depositPubkey      = 1
	depositState       = 2
	depositSeq         = 3
	depositAmount      = 4
	depositCredentials = 5
	depositChain       = 7
	depositAccount     = 8
	depositAttempts    = 9
	depositSignedAt    = 20
)

// pack converts a row to the form that the tables store. A finalized deposit becomes a
// [packedDeposit], unless it lists lost transactions. All other rows are returned unchanged.
func pack(row any) any {
	d, ok := row.(*fsmpb.Deposit)
	if !ok || isOpenDeposit(d) {
		return row
	}
	encoded, err := marshal.Marshal(d)
	if err != nil {
		// A message that was decoded can always be encoded.
		panic(fmt.Sprintf("encode the deposit for %x: %v", d.GetPubkey(), err))
	}
	p := packEncodedDeposit(encoded)
	if p == nil {
		return row
	}
	p.key = (*[PubkeyLength]byte)(d.GetPubkey())
	return p
}

// packEncodedDeposit packs an encoded deposit without decoding it. It returns nil if the deposit is
// not final, or is not encoded exactly as [marshal] would do it.
func packEncodedDeposit(encoded []byte) *packedDeposit {
	p := &packedDeposit{}
	final := false
	// These buffers stay on the stack.
	settings := make([]byte, 0, 128)
	own := make([]byte, 0, 512)
	ok := canonicalFields(encoded, depositFields, func(f wireField) bool {
		switch f.number { //nolint:exhaustive // the other fields need no special handling
		case depositPubkey:
			p.key = new([PubkeyLength]byte)
			copy(p.key[:], f.bytes)
			return len(f.bytes) == PubkeyLength
		case depositAmount, depositCredentials, depositChain, depositAccount:
			settings = append(settings, f.encoded...)
			return true
		case depositState:
			final = f.value == uint64(fsmpb.DepositState_DEPOSIT_STATE_FINAL)
		case depositSignedAt:
			binary.BigEndian.PutUint64(p.signed[:8], f.value)
		case depositSeq:
			binary.BigEndian.PutUint64(p.signed[8:], f.value)
		}
		own = append(own, f.encoded...)
		if f.number != depositAttempts {
			return true
		}
		return canonicalFields(f.bytes, attemptFields, func(wireField) bool { return true })
	})
	if !ok || !final || p.key == nil {
		return nil
	}
	p.settings = unique.Make(string(settings))
	p.own = append([]byte(nil), own...)
	return p
}

// size returns the length of the deposit's encoding, in bytes.
func (p *packedDeposit) size() int {
	return protowire.SizeTag(depositPubkey) + protowire.SizeBytes(PubkeyLength) + len(p.settings.Value()) + len(p.own)
}

// appendTo appends the encoding, with the fields in the order of their numbers.
func (p *packedDeposit) appendTo(b []byte) []byte {
	b = protowire.AppendBytes(protowire.AppendTag(b, depositPubkey, protowire.BytesType), p.key[:])
	settings := append(make([]byte, 0, 128), p.settings.Value()...)
	own := p.own
	for len(settings) > 0 && len(own) > 0 {
		settingNumber, _, settingLength := protowire.ConsumeField(settings)
		if number, _, length := protowire.ConsumeField(own); number < settingNumber {
			b = append(b, own[:length]...)
			own = own[length:]
		} else {
			b = append(b, settings[:settingLength]...)
			settings = settings[settingLength:]
		}
	}
	return append(append(b, settings...), own...)
}

// These strings describe the protobuf fields of a deposit and of an attempt. The character at
// position n gives the type of field number n (see [canonicalFields]). The field Losses is not
// listed, so a deposit that sets it is not packed.
const (
	depositFields = "?bnnnbbnb*nbb???????nnnnnnn"
	attemptFields = "?nbbnnnn"
)

// unpack converts a stored row to its message. For a packed row it returns a new message, which
// belongs to the caller.
func unpack(row any) any {
	p, ok := row.(*packedDeposit)
	if !ok {
		return row
	}
	d := &fsmpb.Deposit{}
	if err := proto.Unmarshal(p.appendTo(make([]byte, 0, p.size())), d); err != nil {
		// This cannot happen, because packEncodedDeposit has validated the encoding.
		panic(fmt.Sprintf("decode a final deposit: %v", err))
	}
	return d
}

// depositIndex computes the index keys of deposits. It does so without decoding packed deposits.
type depositIndex struct {
	memdb.Indexer

	// packed returns the index key of a packed deposit. It is nil if the index omits packed
	// deposits.
	packed func(*packedDeposit) []byte
}

// FromObject implements memdb.Indexer.
func (x depositIndex) FromObject(raw any) (bool, []byte, error) {
	p, ok := raw.(*packedDeposit)
	switch {
	case !ok:
		return x.Indexer.FromObject(raw)
	case x.packed == nil:
		return false, nil, nil
	}
	return true, x.packed(p), nil
}

// withPackedDeposits lets the indexes of the table of deposits accept packed rows.
func withPackedDeposits(t table[*fsmpb.Deposit]) table[*fsmpb.Deposit] {
	packed := map[string]func(*packedDeposit) []byte{
		indexID: (*packedDeposit).pubkey, indexSigned: (*packedDeposit).signedKey,
	}
	for name, x := range t.schema.Indexes {
		x.Indexer = depositIndex{Indexer: x.Indexer, packed: packed[name]}
	}
	return t
}

func (p *packedDeposit) pubkey() []byte { return p.key[:] }

func (p *packedDeposit) signedKey() []byte { return p.signed[:] }
