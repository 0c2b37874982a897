package slashing

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// duty is what the rules of the beacon chain compare: a block, or an attestation.
type duty struct {
	block          bool
	slot           uint64
	source, target uint64 // epochs of an attestation
	root           [32]byte
}

func (d duty) String() string {
	if d.block {
		return fmt.Sprintf("block of slot %d (%x)", d.slot, d.root[:4])
	}
	return fmt.Sprintf("attestation of slot %d, epochs %d to %d (%x)", d.slot, d.source, d.target, d.root[:4])
}

// conflict returns why a validator that signed both duties would be slashed, or "" if they do not
// conflict.
func (d duty) conflict(other duty) string {
	switch {
	case d.block != other.block || d.root == other.root:
		return ""
	case d.block && d.slot == other.slot:
		return "two blocks in one slot"
	case d.block:
		return ""
	case d.target == other.target:
		return "two attestations with one target"
	case d.surrounds(other), other.surrounds(d):
		return "an attestation surrounds another one"
	}
	return ""
}

func (d duty) surrounds(other duty) bool { return d.source < other.source && other.target < d.target }

type epoch struct {
	Epoch uint64 `json:"epoch,string"`
}

var errNoDuty = errors.New("neither a block nor an attestation")

// parseDuty parses the slots and epochs of a request without the signer's code, because a faulty
// signer could check other values than the ones that it signs.
func parseDuty(body []byte) (d duty, err error) {
	var request struct {
		Attestation *struct {
			Slot           uint64 `json:"slot,string"`
			Source, Target epoch
		}
		Block *struct {
			Header struct {
				Slot uint64 `json:"slot,string"`
			} `json:"block_header"`
		} `json:"beacon_block"`
	}
	if err := json.Unmarshal(body, &request); err != nil {
		return d, fmt.Errorf("read a message: %w", err)
	}
	m, err := message.Parse(body, message.Network{SlotsPerEpoch: 32})
	if err != nil {
		return d, fmt.Errorf("signing root: %w", err)
	}
	switch {
	case request.Block != nil:
		return duty{block: true, slot: request.Block.Header.Slot, root: m.Root}, nil
	case request.Attestation != nil:
		a := request.Attestation
		return duty{slot: a.Slot, source: a.Source.Epoch, target: a.Target.Epoch, root: m.Root}, nil
	}
	return d, errNoDuty
}

var errUnverified = errors.New("BLS verification failed")

func verify(g *Signature) error {
	key, err := validator.ParsePublicKey(g.Pubkey)
	if err != nil {
		return fmt.Errorf("public key: %w", err)
	}
	var signature validator.Signature
	if err := hexutil.UnmarshalFixedText("signature", []byte(g.Value), signature[:]); err != nil {
		return err //nolint:wrapcheck // names the signature
	}
	if !signature.Verify(key, g.duty.root) {
		return errUnverified
	}
	return nil
}
