package fsm

import (
	"encoding/binary"
	"fmt"
	"unique"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// packedDeposit is a final deposit as the tables store it. There is one for almost every key and
// they are rarely read, so its fields stay encoded, and what other rows have is not repeated.
type packedDeposit struct {
	key      *[PubkeyLength]byte   // shared with the key's row
	settings unique.Handle[string] // amount, credentials, chain and account
	own      []byte                // the other fields
	signed   [16]byte              // key in indexSigned
}

// Field numbers of [fsmpb.Deposit].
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

// pack converts a row to what the tables store. The few deposits with losses are not packed.
func pack(row any) any {
	d, ok := row.(*fsmpb.Deposit)
	if !ok || isOpen(d) {
		return row
	}
	encoded, err := marshal.Marshal(d)
	if err != nil {
		panic(fmt.Sprintf("encode the deposit for %x: %v", d.GetPubkey(), err)) // it was decoded before
	}
	p := packedOf(encoded)
	if p == nil {
		return row
	}
	p.key = (*[PubkeyLength]byte)(d.GetPubkey())
	return p
}

// packedOf packs an encoded deposit without decoding it. It returns nil if the deposit is not
// final, or is not encoded exactly as [marshal] would do it.
func packedOf(encoded []byte) *packedDeposit {
	p := &packedDeposit{}
	final := false
	// on the stack
	settings := make([]byte, 0, 128)
	own := make([]byte, 0, 512)
	ok := canonicalFields(encoded, depositFields, func(f field) bool {
		switch f.number { //nolint:exhaustive // others need no look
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
		return f.number != depositAttempts || canonicalFields(f.bytes, attemptFields, func(field) bool { return true })
	})
	if !ok || !final || p.key == nil {
		return nil
	}
	p.settings = unique.Make(string(settings))
	p.own = append([]byte(nil), own...)
	return p
}

// size is the length of the encoding.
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

// Types of the fields of deposits without losses, and of attempts, by field number.
const (
	depositFields = "?bnnnbbnb*nbb???????nnnnnnn"
	attemptFields = "?nbbnnnn"
)

// unpack converts a stored row to its message. That of a packed row belongs to the caller.
func unpack(row any) any {
	p, ok := row.(*packedDeposit)
	if !ok {
		return row
	}
	d := &fsmpb.Deposit{}
	if err := proto.Unmarshal(p.appendTo(make([]byte, 0, p.size())), d); err != nil {
		panic(fmt.Sprintf("decode a final deposit: %v", err)) // we encoded it
	}
	return d
}

// depositIndex indexes deposits without decoding packed ones.
type depositIndex struct {
	rowIndex[*fsmpb.Deposit]

	packed func(*packedDeposit) []byte // nil: packed deposits are not in the index
}

// FromObject implements memdb.Indexer.
func (x depositIndex) FromObject(raw any) (bool, []byte, error) {
	p, ok := raw.(*packedDeposit)
	switch {
	case !ok:
		return x.rowIndex.FromObject(raw)
	case x.packed == nil:
		return false, nil, nil
	}
	return true, x.packed(p), nil
}

func (p *packedDeposit) pubkey() []byte { return p.key[:] }

func (p *packedDeposit) signedKey() []byte { return p.signed[:] }
