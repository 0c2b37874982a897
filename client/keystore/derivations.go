package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"sync"
)

// derivations derives each key once for all keystores with the same password, salt and parameters.
// It also caches the keys that wrong passwords yield. The zero value is valid.
type derivations struct {
	mu  sync.Mutex
	all map[derivationID]*derivation
	// hashKey is the HMAC key for derivationID.passwordHash. A Go map can leave copies of its keys
	// in memory, and a plain hash there would let an attacker guess the password quickly.
	hashKey [sha256.Size]byte
}

type derivationID struct {
	function     KDF
	params       kdfParams
	passwordHash [sha256.Size]byte
}

type derivation struct {
	once sync.Once
	key  []byte
	err  error
}

// derive is a deriveFunc. Different keys are derived in parallel, and callers that need the same
// key wait for the first.
func (d *derivations) derive(kdf kdfModule, password []byte) ([]byte, error) {
	// Check the parameters before they are cached, because invalid ones can be large.
	if _, err := kdf.check(derivedLength); err != nil {
		return nil, err
	}
	entry := d.entry(kdf, password)
	entry.once.Do(func() { entry.key, entry.err = kdf.derive(password) })
	return bytes.Clone(entry.key), entry.err
}

func (d *derivations) entry(kdf kdfModule, password []byte) *derivation {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[derivationID]*derivation{}
		_, _ = rand.Read(d.hashKey[:]) // It never returns an error.
	}
	hash := hmac.New(sha256.New, d.hashKey[:])
	hash.Write(password)
	id := derivationID{function: kdf.Function, params: kdf.Params, passwordHash: [sha256.Size]byte(hash.Sum(nil))}
	if d.all[id] == nil {
		d.all[id] = &derivation{}
	}
	return d.all[id]
}

// zero clears and forgets all keys. It must not run concurrently with derive.
func (d *derivations) zero() {
	for _, entry := range d.all {
		clear(entry.key)
	}
	clear(d.hashKey[:])
	d.all = nil
}
