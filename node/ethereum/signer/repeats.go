package signer

import (
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// repeats remembers the signatures that clients ask for again by the thousand: each key's last builder registration, and its
// selection proofs for two consecutive epochs. A client asks for the registration in every epoch. Prysm asks for a selection proof
// an epoch ahead, and again when that epoch begins. Every other pod that shares the key asks for the same proof.
//
// A signature is returned only for the key and the signing root that it was made for.
type repeats struct {
	slotsPerEpoch uint64

	mu   sync.RWMutex
	last map[repeatPlace]signedRoot
}

// repeatPlace has room for one signature. A key has three places.
type repeatPlace struct {
	pubkey       validator.PublicKey
	registration bool
	oddEpoch     bool
}

type signedRoot struct {
	root      [32]byte
	signature validator.Signature
}

func newRepeats(chain Chain) *repeats {
	return &repeats{slotsPerEpoch: uint64(chain.SlotsPerEpoch), last: make(map[repeatPlace]signedRoot)} //nolint:gosec // positive
}

func (r *repeats) placeOf(pubkey validator.PublicKey, m *message.Message) (place repeatPlace, remembered bool) {
	switch m.Type {
	case message.TypeValidatorRegistration:
		return repeatPlace{pubkey: pubkey, registration: true}, true
	case message.TypeAggregationSlot:
		epoch := m.Slot / r.slotsPerEpoch
		return repeatPlace{pubkey: pubkey, oddEpoch: epoch%2 == 1}, true
	default:
		return repeatPlace{}, false
	}
}

func (r *repeats) get(pubkey validator.PublicKey, m *message.Message) (validator.Signature, bool) {
	place, remembered := r.placeOf(pubkey, m)
	if !remembered {
		return validator.Signature{}, false
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	last, known := r.last[place]
	return last.signature, known && last.root == m.Root
}

func (r *repeats) put(pubkey validator.PublicKey, m *message.Message, signature validator.Signature) {
	place, remembered := r.placeOf(pubkey, m)
	if !remembered {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last[place] = signedRoot{m.Root, signature}
}
