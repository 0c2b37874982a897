package signer

import (
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// registrations caches each key's last signed builder registration, because validator clients ask for it again in every
// epoch.
type registrations struct {
	mu    sync.RWMutex
	byKey map[validator.PublicKey]registration
}

type registration struct {
	root      [32]byte
	signature validator.Signature
}

func (r *registrations) get(pubkey validator.PublicKey, root [32]byte) (validator.Signature, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	last, known := r.byKey[pubkey]
	return last.signature, known && last.root == root
}

func (r *registrations) put(pubkey validator.PublicKey, root [32]byte, signature validator.Signature) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byKey == nil {
		r.byKey = make(map[validator.PublicKey]registration)
	}
	r.byKey[pubkey] = registration{root, signature}
}
