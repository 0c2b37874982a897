package signinghistory

import (
	"bytes"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Key has the highest block and attestation that a validator has signed. Each is nil if the
// validator has signed none.
type Key struct {
	PublicKey   validator.PublicKey
	Block       *Block
	Attestation *Attestation
}

// Block describes the block with the highest slot that a validator has signed. Root is its signing
// root, or empty if unknown.
type Block struct {
	Slot uint64
	Root []byte
}

// Attestation has the highest source epoch and the highest target epoch, which may come from two
// different attestations. Root is the signing root of the attestation with the highest target, or
// empty if it is unknown.
type Attestation struct {
	Source, Target uint64
	Root           []byte
}

// LastEpoch returns the latest epoch in which the key has signed a block or an attestation.
func (k Key) LastEpoch(slotsPerEpoch uint64) uint64 {
	epoch := uint64(0)
	if k.Block != nil {
		epoch = k.Block.Slot / slotsPerEpoch
	}
	if k.Attestation != nil {
		epoch = max(epoch, k.Attestation.Target)
	}
	return epoch
}

// IsEmpty reports whether the entry records no signatures. Slot 0 and target epoch 0 count as none;
// Teku exports slot 0 for a key that never proposed a block.
func (k Key) IsEmpty() bool {
	return (k.Block == nil || k.Block.Slot == 0) && (k.Attestation == nil || k.Attestation.Target == 0)
}

// merge adds what another entry of the file says about the key.
func (k *Key) merge(other Key) {
	if other.Block != nil {
		k.addBlock(*other.Block)
	}
	if other.Attestation != nil {
		k.addAttestation(*other.Attestation)
	}
}

func (k *Key) addBlock(b Block) {
	switch {
	case k.Block == nil || b.Slot > k.Block.Slot:
		k.Block = &b
	case b.Slot == k.Block.Slot && !bytes.Equal(b.Root, k.Block.Root):
		k.Block.Root = nil
	}
}

func (k *Key) addAttestation(a Attestation) {
	last := k.Attestation
	switch {
	case last == nil:
		k.Attestation = &a
		return
	case a.Target > last.Target:
		last.Target = a.Target
		last.Root = a.Root
	case a.Target == last.Target && !bytes.Equal(a.Root, last.Root):
		last.Root = nil
	}
	last.Source = max(last.Source, a.Source)
}

// raiseTarget raises the target epoch to the source epoch if an invalid attestation has left the
// source above the target.
func (k *Key) raiseTarget() {
	if a := k.Attestation; a != nil && a.Source > a.Target {
		a.Target = a.Source
		a.Root = nil
	}
}

func (k Key) json() keyJSON {
	d := keyJSON{PublicKey: &k.PublicKey, Blocks: []blockJSON{}, Attestations: []attestationJSON{}}
	if b := k.Block; b != nil {
		d.Blocks = append(d.Blocks, blockJSON{Slot: (*number)(&b.Slot), Root: b.Root})
	}
	if a := k.Attestation; a != nil {
		d.Attestations = append(d.Attestations, attestationJSON{
			Source: (*number)(&a.Source),
			Target: (*number)(&a.Target),
			Root:   a.Root,
		})
	}
	return d
}
