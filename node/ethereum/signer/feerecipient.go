package signer

import (
	"bytes"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func refuseFeeRecipient(view *fsm.View, pubkey validator.PublicKey, m *message.Message) *fsm.Refusal {
	if m.FeeRecipient == nil {
		return nil
	}
	pool := view.PoolByID(fsm.PoolID(view.Key(pubkey[:])))
	want := pool.GetSettings().GetFeeRecipient()
	if len(want) == 0 || bytes.Equal(want, m.FeeRecipient[:]) {
		return nil
	}
	return &fsm.Refusal{
		Code: WrongRecipient,
		Detail: fmt.Sprintf("key %s belongs to pool %s, whose fee recipient is %s, not %s",
			pubkey, pool.GetName(), validator.FormatAddress([20]byte(want)), validator.FormatAddress(*m.FeeRecipient)),
	}
}
