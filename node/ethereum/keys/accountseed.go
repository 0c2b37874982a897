package keys

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/seal"
)

// AccountSeed returns the secret of a post-quantum key, which it derives if the key has an account,
// and otherwise decrypts. The key need not be in the state. The caller compares the seed with the
// key's parameter, and zeroes it.
func (s *Store) AccountSeed(_ context.Context, k *fsmpb.PQKey) (*leanxmss.AccountSeed, error) {
	if k.GetAccount() == nil {
		return s.decryptAccountSeed(k)
	}
	seed, err := s.sharedSeed()
	if err != nil {
		return nil, err
	}
	plain := seed.Bytes()
	defer clear(plain)
	return leanxmss.DeriveAccountSeed(plain, pq.PathOf(k))
}

func (s *Store) decryptAccountSeed(k *fsmpb.PQKey) (*leanxmss.AccountSeed, error) {
	if len(k.GetSealed()) == 0 {
		return nil, fmt.Errorf("%w: the account seed of the post-quantum key of 0x%x was erased or lost",
			seal.ErrOpen, k.GetPubkey())
	}
	ring, err := s.sealer.Keyring(s.node.View())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSealed, err)
	}
	plain, err := ring.Open(seal.KindAccountSeed, hex.EncodeToString(k.GetParameter()), k.GetSealed())
	if err != nil {
		return nil, fmt.Errorf("open imported account seed: %w", err)
	}
	defer clear(plain)
	return leanxmss.AccountSeedFromBytes(plain)
}
