package signer

import (
	"bytes"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (c Chain) refuseFeeRecipient(view *fsm.View, pubkey validator.PublicKey, m *message.Message) *fsm.Refusal {
	if m.FeeRecipient == nil {
		return nil
	}
	pool := view.PoolByID(fsm.PoolID(view.Key(pubkey[:])))
	want := pool.GetSettings().GetFeeRecipient()
	if len(want) == 0 {
		return c.refuseBurningFees(pubkey, m)
	}
	if bytes.Equal(want, m.FeeRecipient[:]) {
		return nil
	}
	return &fsm.Refusal{
		Code: WrongRecipient,
		Detail: fmt.Sprintf("key %s belongs to pool %s, whose fee recipient is %s, not %s",
			pubkey, pool.GetName(), validator.FormatAddress([20]byte(want)), validator.FormatAddress(*m.FeeRecipient)),
	}
}

// refuseBurningFees refuses to tell builders that they should pay the zero address. It refuses no
// payload, because that would lose the block's transactions as well as its fees.
func (c Chain) refuseBurningFees(pubkey validator.PublicKey, m *message.Message) *fsm.Refusal {
	burns := namesRecipient(m.Type) && *m.FeeRecipient == [20]byte{}
	if !burns || !validator.ForbidsBurningFees(c.GenesisValidatorsRoot) {
		return nil
	}
	return &fsm.Refusal{
		Code: WrongRecipient,
		Detail: fmt.Sprintf("the fee recipient of key %s is the zero address, which burns the fees: "+
			"set an address in the validator client or in the pool", pubkey),
	}
}
