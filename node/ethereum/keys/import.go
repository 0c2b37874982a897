package keys

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/seal"
)

// ImportKeys encrypts the secrets and adds them to the state with one command. A few thousand keys
// fit into a command. The result says for each key whether it was new; existing keys do not change.
// The caller clears the secrets.
func (s *Store) ImportKeys(
	ctx context.Context, pool string, secrets []*validator.SecretKey, caller *fsmpb.Caller, requestID string,
) (fsm.Imported, error) {
	value, err := s.proposeEncrypted(ctx, func(ring *seal.Keyring) (*fsmpb.Command, error) {
		c, err := encryptKeys(ring, pool, secrets)
		if err != nil {
			return nil, err
		}
		c.ReadsChain = s.ReadsChain
		return &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(c)}, nil
	})
	if err != nil {
		return nil, fmt.Errorf("import keys: %w", err)
	}
	fresh, ok := value.(fsm.Imported)
	if !ok || len(fresh) != len(secrets) {
		return nil, fmt.Errorf("import keys: unexpected result %T for %d keys", value, len(secrets))
	}
	return fresh, nil
}

func encryptKeys(ring *seal.Keyring, pool string, secrets []*validator.SecretKey) (*fsmpb.ImportKeys, error) {
	c := &fsmpb.ImportKeys{Pool: pool, Keys: make([]*fsmpb.ImportedKey, len(secrets))}
	for i, secret := range secrets {
		public := secret.PublicKey()
		plain := secret.Bytes()
		encrypted, err := ring.Seal(seal.KindKey, hex.EncodeToString(public[:]), plain)
		clear(plain)
		if err != nil {
			return nil, err
		}
		c.Keys[i] = &fsmpb.ImportedKey{Pubkey: public[:], Sealed: encrypted}
	}
	return c, nil
}

// Secrets returns the secrets of the keys, in the same order. It decrypts imported keys and derives
// the others from the seed. The caller verifies that the secrets match the public keys, and clears
// them.
func (s *Store) Secrets(ctx context.Context, keys []*fsmpb.Key) (secrets []*validator.SecretKey, err error) {
	secrets = make([]*validator.SecretKey, len(keys))
	defer func() {
		if err != nil {
			validator.ZeroAll(secrets)
			secrets = nil
		}
	}()
	var positions []int
	var indexes []uint64
	for i, k := range keys {
		if !k.GetImported() {
			positions = append(positions, i)
			indexes = append(indexes, k.GetIndex())
			continue
		}
		secrets[i], err = s.decryptImported(k)
		if err != nil {
			return secrets, err
		}
	}
	if len(indexes) == 0 {
		return secrets, nil
	}
	derived, err := s.SigningKeys(ctx, indexes)
	if err != nil {
		return secrets, err
	}
	for i, position := range positions {
		secrets[position] = derived[i]
	}
	return secrets, nil
}

func (s *Store) decryptImported(k *fsmpb.Key) (*validator.SecretKey, error) {
	if fsm.IsErased(k) {
		return nil, fmt.Errorf("%w: the secret of key 0x%x was erased", seal.ErrOpen, k.GetPubkey())
	}
	ring, err := s.sealer.Keyring(s.node.View())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSealed, err)
	}
	plain, err := ring.Open(seal.KindKey, hex.EncodeToString(k.GetPubkey()), k.GetSealed())
	if err != nil {
		return nil, fmt.Errorf("open imported key: %w", err)
	}
	defer clear(plain)
	secret, err := validator.SecretKeyFromBytes(plain)
	if err != nil {
		return nil, fmt.Errorf("open imported key 0x%x: %w", k.GetPubkey(), err)
	}
	return secret, nil
}
