package apitest

import (
	"context"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// AccountSeed derives or unmasks the secret of a post-quantum key.
func (s Sealer) AccountSeed(_ context.Context, k *fsmpb.PQKey) (*leanxmss.AccountSeed, error) {
	if k.GetAccount() == nil {
		return leanxmss.AccountSeedFromBytes(Mask(k.GetSealed()))
	}
	return leanxmss.DeriveAccountSeed(s.Seed.Bytes(), pq.PathOf(k))
}
