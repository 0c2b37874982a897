package beacon

import (
	"context"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// address is an account on the execution layer.
type address [20]byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *address) UnmarshalText(text []byte) error {
	var decoded bits
	if decoded.UnmarshalText(text) != nil || len(decoded) != len(a) {
		return fmt.Errorf("%.80q is not an address", text)
	}
	*a = address(decoded)
	return nil
}

func (a *address) String() string { return validator.FormatAddress(*a) }

// Transaction is the last transaction of an execution block. All fields are zero if the block has none.
type Transaction struct {
	From, To   [20]byte
	ToContract bool
}

// payment says who got the fees of a block.
type payment uint8

const (
	paidAsOwed payment = iota
	paidElsewhere
	paymentUnknown
)

// feeRecipientOf returns the fee recipient of the key's pool, or nil if it has none.
func feeRecipientOf(view *fsm.View, k *fsmpb.Key) *address {
	recipient := view.PoolByID(fsm.PoolID(k)).GetSettings().GetFeeRecipient()
	if len(recipient) != len(address{}) {
		return nil
	}
	return new(address(recipient))
}

// paymentOf checks whether the expected fee recipient (b.owedTo) was paid for a block. Either the block names that address as
// its fee recipient, or an MEV builder names itself and pays with the block's last transaction. If that transaction goes to
// some other contract, the result is paymentUnknown, because the contract may have forwarded the payment.
func (w *Watcher) paymentOf(ctx context.Context, b *block) payment {
	if b.owedTo == nil || b.payload != nil && b.payload.FeeRecipient == *b.owedTo {
		return paidAsOwed
	}
	lookUp := w.nodes.cfg.LastTransaction
	if b.payload == nil || lookUp == nil {
		return paymentUnknown
	}
	last, err := lookUp(ctx, b.payload.BlockHash)
	switch {
	case err != nil:
		w.log.Warn("cannot check who was paid for a block", "slot", b.slot, "reason", err)
		return paymentUnknown
	case last.From != b.payload.FeeRecipient:
		return paidElsewhere
	case last.To == *b.owedTo:
		return paidAsOwed
	case last.ToContract:
		return paymentUnknown
	}
	return paidElsewhere
}
