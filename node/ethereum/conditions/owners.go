package conditions

import (
	"bytes"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Owners has the named pools by their withdrawal address. The default pool has no fee recipient,
// and is left out.
type Owners map[string][]*fsmpb.Pool

// OwnersOf returns the pools of a state.
func OwnersOf(view *fsm.View) Owners {
	owners := make(Owners)
	for p := range view.Pools() {
		address := string(p.GetSettings().GetWithdrawalAddress())
		owners[address] = append(owners[address], p)
	}
	return owners
}

// AreSeveral reports whether a key can be in the pool of another owner at all.
func (o Owners) AreSeveral() bool { return len(o) > 1 }

// RightPool returns the pool in which a validator with the withdrawal address belongs, if its fees
// would go to another recipient in the present pool, which is nil for the default one. Otherwise it
// returns nil. An address that no pool with a fee recipient has, as with Rocket Pool's validators,
// fits every pool.
func (o Owners) RightPool(present *fsmpb.Pool, address []byte) *fsmpb.Pool {
	paysAlike := func(p *fsmpb.Pool) bool {
		return bytes.Equal(p.GetSettings().GetFeeRecipient(), present.GetSettings().GetFeeRecipient())
	}
	pools := o[string(address)]
	i := slices.IndexFunc(pools, func(p *fsmpb.Pool) bool { return len(p.GetSettings().GetFeeRecipient()) > 0 })
	if len(address) == 0 || i < 0 || slices.ContainsFunc(pools, paysAlike) {
		return nil
	}
	return pools[i]
}
