package deposits

import (
	"fmt"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/stake"
)

// transaction is a signed *fsmpb.Deposit or *fsmpb.StakeChange. Both kinds share the nonces and the
// balance of the funding account, and are sent and replaced in the same way.
type transaction interface {
	GetChainId() uint64
	GetAccount() []byte
	GetAttempts() []*fsmpb.Attempt
}

// pendingTransactions returns the transactions that are signed and not recorded as included.
func pendingTransactions(view *fsm.View) (list []transaction) {
	for _, state := range []fsmpb.DepositState{
		fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
	} {
		for d := range view.DepositsIn(state) {
			list = append(list, d)
		}
	}
	for _, s := range changesIn(view, fsmpb.StakeChange_STATE_PENDING) {
		list = append(list, s)
	}
	return list
}

// openTransactions returns the transactions that are signed and not final.
func openTransactions(view *fsm.View) []transaction {
	list := pendingTransactions(view)
	for d := range view.DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_MINED) {
		list = append(list, d)
	}
	return list
}

func describeTransaction(t transaction) string {
	if s, ok := t.(*fsmpb.StakeChange); ok {
		return "stake change " + s.GetId()
	}
	d, _ := t.(*fsmpb.Deposit)
	return fmt.Sprintf("the deposit for 0x%x", d.GetPubkey())
}

func gasLimitOf(t transaction) uint64 {
	switch s, isChange := t.(*fsmpb.StakeChange); {
	case fsm.IsPQChange(s):
		return stake.PQGasLimit
	case isChange:
		return stake.GasLimit
	}
	return gasLimit
}

func (it *depositIteration) contractOf(t transaction) common.Address {
	if s, ok := t.(*fsmpb.StakeChange); ok {
		return stake.Contract(it.cfg.Network, s.GetOperation())
	}
	return it.cfg.Network.DepositContract
}

// replacementOf returns the command that adds a replacement transaction to the replicated state.
func replacementOf(t transaction, a *fsmpb.Attempt) *fsmpb.Command {
	if s, ok := t.(*fsmpb.StakeChange); ok {
		return signedChange(s, a)
	}
	d, _ := t.(*fsmpb.Deposit)
	return fsmpb.NewCommand(&fsmpb.ReplaceDeposit{Pubkey: d.GetPubkey(), Attempt: a})
}
