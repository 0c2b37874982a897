package signer

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// refuseFeeRecipient refuses a message that names another fee recipient than the key's pool.
//
// A payload may also name an address that was allowed in the last [duty.SettlingEpochs]. Its
// proposer has announced that address for the slot, and cannot take the announcement back. The
// signed block commits to the payload, so a refusal would only lose the fees.
func (c Chain) refuseFeeRecipient(
	view *fsm.View, pubkey validator.PublicKey, m *message.Message, now time.Time,
) *fsm.Refusal {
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
	settling := time.Duration(duty.SettlingEpochs*c.SlotsPerEpoch*c.SecondsPerSlot) * time.Second
	isPayload := m.Type == message.TypeExecutionPayloadEnvelope
	if isPayload && wasAllowedSince(view, pubkey, *m.FeeRecipient, now.Add(-settling)) {
		return nil
	}
	return &fsm.Refusal{
		Code: WrongRecipient,
		Detail: fmt.Sprintf("key %s belongs to pool %s, whose fee recipient is %s, not %s",
			pubkey, pool.GetName(), validator.FormatAddress([20]byte(want)), validator.FormatAddress(*m.FeeRecipient)),
	}
}

// wasAllowedSince reports whether a key's pool has named the address at some time since then, or
// has left the choice to the validator client. It undoes the changes of pools and the key's moves,
// newest first, as the audit records show them. So every member gives the same answer, also after a
// restart.
func wasAllowedSince(view *fsm.View, pubkey validator.PublicKey, address [20]byte, since time.Time) bool {
	wanted := audit.Address(address[:])
	pool := view.PoolOf(view.Key(pubkey[:]))
	earlier := make(map[string]string) // the fee recipients of the pools whose changes are undone
	for seq := view.AuditHead().Seq; ; seq-- {
		a := view.AuditBy(seq)
		if a == nil || a.GetWallMs() < since.UnixMilli() {
			return false
		}
		if a.GetOutcome() != audit.OutcomeDone {
			continue
		}
		switch auditaction.Named(a.GetAction()) {
		case auditaction.PoolPut:
			put, _ := audit.ParsePool(a.GetDetail())
			earlier[a.GetObject()] = cmp.Or(put.FormerFeeRecipient, audit.Address(put.FeeRecipient))
		case auditaction.KeyMove:
			pool = cmp.Or(poolLeftIn(view, a, pubkey), pool)
		default:
			continue
		}
		named := cmp.Or(earlier[pool], audit.Address(view.Pool(pool).GetSettings().GetFeeRecipient()))
		clientsChose := named == audit.NoAddress && pool != fsm.NoPool
		if named == wanted || clientsChose {
			return true
		}
	}
}

// poolLeftIn returns the pool from which a record moves the key, or "" if it moves only other keys.
func poolLeftIn(view *fsm.View, moves *fsmpb.Audit, pubkey validator.PublicKey) string {
	name := pubkey.String()
	for one := range view.Unfold(moves) {
		if one.GetObject() == name {
			move, _ := audit.ParseMove(one.GetDetail())
			return move.From
		}
	}
	return ""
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
