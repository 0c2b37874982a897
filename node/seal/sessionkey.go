package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
)

// SessionKey returns the key of browser sessions. All unsealed members derive the same key. The key
// changes when the root key changes. It is derived with HKDF-SHA256, so it reveals no other key.
// SessionKey fails if [Sealer.Keyring] fails. It also fails while a restore has brought back a root
// key that the owner of a removed key-encryption key may know.
func (s *Sealer) SessionKey(view *fsm.View) (key []byte, err error) {
	if removed := view.RemovedKEKs(); len(removed) > 0 {
		return nil, fmt.Errorf("%w, but a restore brought it back: %s", ErrRemoved, removed[0])
	}
	ring, err := s.Keyring(view)
	if err != nil {
		return nil, err
	}
	err = ring.backupSecret.use(func(secret []byte) error {
		key, err = hkdf.Expand(sha256.New, secret, "keysteward browser sessions 1", KeySize)
		return err
	})
	return key, err
}
