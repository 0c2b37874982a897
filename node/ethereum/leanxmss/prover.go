package leanxmss

import (
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss/internal/keccak"
)

// Proof has the VRF's output for a slot, and the slot's path. It is secret until that slot.
type Proof [valueLength + Height*valueLength]byte

// Output returns the VRF's output. It counts only after [VRFRoot.Verify].
func (p *Proof) Output() [valueLength]byte { return [valueLength]byte(p[:]) }

// Verify reports whether the proof belongs to this root and slot.
func (r VRFRoot) Verify(slot uint64, proof *Proof) bool {
	var node VRFRoot
	shake256(node[:], []byte("VRF_LEAF"), proof[:valueLength], littleEndian(slot))
	climb(node[:], slot, proof[valueLength:], func(_ int, _ uint64, left, right []byte) {
		shake256(node[:], left, right)
	})
	return node == r
}

// Prover proves the VRF's outputs for one key, and is safe for concurrent use. With a full key it
// holds 10 MiB.
type Prover struct {
	root   VRFRoot
	loaded *loaded
}

// NewProver checks that the VRF cache leads to the key's root. That says nothing about the seed, so
// it also proves the first and the last slot. The caller calls [Prover.Zero].
func NewProver(seed *AccountSeed, key Key, cache *Cache) (*Prover, error) {
	return newProver(seed, key, cache, keccak.Fastest())
}

func newProver(seed *AccountSeed, key Key, cache *Cache, kernel *keccak.Kernel) (*Prover, error) {
	if err := key.Size.Check(); err != nil {
		return nil, err
	}
	l, err := load(seed, VRF.shape(key.Size), key.VRFRoot[:], cache, kernel)
	if err != nil {
		return nil, err
	}
	p := &Prover{root: key.VRFRoot, loaded: l}
	for _, slot := range []uint64{uint64(cache.lastLeaf()), 0} {
		proof, err := p.Prove(slot)
		if err != nil {
			p.Zero()
			return nil, err
		}
		clear(proof[:])
	}
	return p, nil
}

// Prove returns the proof for a slot.
func (p *Prover) Prove(slot uint64) (*Proof, error) {
	proof := new(Proof)
	err := p.loaded.open(slot, proof[valueLength:], func(w *worker) error {
		w.tree.scheme.(*vrf).secret(proof[:valueLength], slot)
		if !p.root.Verify(slot, proof) {
			return fmt.Errorf("%w: the proof for slot %d does not verify: use another machine", ErrFault, slot)
		}
		return nil
	})
	if err != nil {
		clear(proof[:])
		return nil, err
	}
	return proof, nil
}

// Zero clears the prover's secret from memory.
func (p *Prover) Zero() { p.loaded.zero() }
