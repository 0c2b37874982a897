package ledger

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/api/wire"
)

// maxRequestWei is the most that a withdrawal, exit or consolidation request may pay as its fee.
const maxRequestWei = params.Ether / 100

// auditChanges checks that the chain executed each final stake change once and as it was asked for,
// and executed no other change. It removes the events of top-ups from the audit's ledger, so that
// only first deposits remain.
func (a *audit) auditChanges(changes []wire.StakeChange) {
	a.changed = map[common.Hash]bool{}
	a.toppedUp = new(big.Int)
	for _, s := range changes {
		var paid []payment
		for _, p := range a.ledger.payments {
			isPayment := func(attempt wire.Attempt) bool { return attempt.TxHash == p.hash.Hex() }
			if slices.ContainsFunc(s.Attempts, isPayment) {
				paid = append(paid, p)
				a.changed[p.hash] = true
			}
		}
		switch {
		case s.State == wire.StakeChangeStateFailed && len(s.Attempts) == 0: // never signed
		case s.State != wire.StakeChangeStateFinal:
			a.addViolation("stake change %s is %s, not final: %s", s.ID, s.State, s.Reason)
		case len(paid) != 1 || paid[0].failed || paid[0].hash.Hex() != s.TxHash:
			a.addViolation(
				"stake change %s is final in transaction %s, but the chain has %d of its transactions, or reverted it",
				s.ID, s.TxHash, len(paid))
		case !a.executes(paid[0], s.Operation):
			a.addViolation("transaction %s is not stake change %s: %+v", s.TxHash, s.ID, s.Operation)
		}
	}
	remaining := *a.ledger
	remaining.deposits = slices.DeleteFunc(slices.Clone(remaining.deposits),
		func(e depositEvent) bool { return a.changed[e.tx] })
	a.ledger = &remaining
}

// executes reports whether a transaction performs the operation. A top-up must have the right
// DepositEvent, and a request must have the format of EIP-7002 or EIP-7251.
func (a *audit) executes(p payment, op wire.StakeOperation) bool {
	contract := params.WithdrawalQueueAddress
	input := fmt.Sprintf("%s%016x", op.Pubkey, op.AmountGwei)
	switch op.Kind {
	case wire.StakeOperationKindTopUp:
		a.toppedUp.Add(a.toppedUp, p.wei)
		event := depositEvent{
			pubkey:      op.Pubkey,
			credentials: a.ledger.defaultCredentials(),
			gwei:        uint64(op.AmountGwei), //nolint:gosec // positive
			tx:          p.hash,
		}
		return p.toDepositContract && slices.Contains(a.ledger.deposits, event)
	case wire.StakeOperationKindConsolidation:
		contract = params.ConsolidationQueueAddress
		input = op.Pubkey + op.Target[len("0x"):]
	case wire.StakeOperationKindPqRequest:
		return false // The chaos test sends none.
	case wire.StakeOperationKindWithdrawal, wire.StakeOperationKindExit:
	}
	return p.to == contract && hexutil.Encode(p.input) == input && p.wei.Cmp(big.NewInt(maxRequestWei)) <= 0
}
