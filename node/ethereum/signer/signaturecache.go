package signer

import (
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// signatureCache remembers the signatures that clients ask for again by the thousand: each key's
// last builder registration, and its selection proofs for two consecutive epochs. A client asks for
// the registration in every epoch. Prysm asks for a selection proof an epoch ahead, and again when
// that epoch begins. Every other pod that shares the key asks for the same proof.
//
// A signature is returned only for the key and the signing root that it was made for.
type signatureCache struct {
	slotsPerEpoch uint64

	mu   sync.RWMutex
	last map[signatureCacheKey]signedRoot
}

// signatureCacheKey identifies one entry of the cache. A validator key has up to three entries: its
// registration, and a selection proof each for an even and an odd epoch.
type signatureCacheKey struct {
	pubkey       validator.PublicKey
	registration bool
	oddEpoch     bool
}

type signedRoot struct {
	root      [32]byte
	signature validator.Signature
}

func newSignatureCache(chain Chain) *signatureCache {
	return &signatureCache{
		slotsPerEpoch: uint64(chain.SlotsPerEpoch), //nolint:gosec // positive
		last:          make(map[signatureCacheKey]signedRoot),
	}
}

func (c *signatureCache) keyOf(
	pubkey validator.PublicKey, m *message.Message,
) (place signatureCacheKey, remembered bool) {
	switch m.Type {
	case message.TypeValidatorRegistration:
		return signatureCacheKey{pubkey: pubkey, registration: true}, true
	case message.TypeAggregationSlot:
		epoch := m.Slot / c.slotsPerEpoch
		return signatureCacheKey{pubkey: pubkey, oddEpoch: epoch%2 == 1}, true
	default:
		return signatureCacheKey{}, false
	}
}

func (c *signatureCache) get(pubkey validator.PublicKey, m *message.Message) (validator.Signature, bool) {
	place, remembered := c.keyOf(pubkey, m)
	if !remembered {
		return validator.Signature{}, false
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	last, known := c.last[place]
	return last.signature, known && last.root == m.Root
}

func (c *signatureCache) put(pubkey validator.PublicKey, m *message.Message, signature validator.Signature) {
	place, remembered := c.keyOf(pubkey, m)
	if !remembered {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last[place] = signedRoot{m.Root, signature}
}
