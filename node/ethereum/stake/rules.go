package stake

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// ErrImpossible means that an operation would have no effect, or lose money.
var ErrImpossible = errors.New("not possible")

func impossible(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrImpossible, fmt.Sprintf(format, args...))
}

// Validator has what is known about a key with a valid deposit.
type Validator struct {
	PublicKey   validator.PublicKey
	Credentials validator.Credentials
	BalanceGwei uint64
	// Status is the validator status of the Beacon API, or [StatusQueued]. It is empty without a
	// beacon node.
	Status string
	// Recent is set if the validator has not been active for long enough to exit.
	Recent bool
	// Low is set if the validator's effective balance is below 32 ETH.
	Low bool
	// PendingGwei is the sum of the validator's partial withdrawals in the beacon chain's queue.
	// LastPendingEpoch is the epoch from which the last of them is paid.
	PendingGwei, LastPendingEpoch uint64
	// PendingUnknown says why that queue could not be read.
	PendingUnknown string
	// IncomingGwei is the stake that queued deposits and pending consolidations will add.
	IncomingGwei uint64
	// Open is the cluster's unfinished stake change for this validator, or nil if there is none.
	// The beacon chain will process that change before any new one.
	Open *fsmpb.StakeChange
	// IzarKey is the validator's key from the Izar fork on, and MaxGwei its sweep threshold. Both are
	// zero before.
	IzarKey []byte
	MaxGwei uint64
}

// StatusQueued is the status while the beacon chain has not processed the key's deposit.
const StatusQueued = "pending_deposit"

// Check verifies that the beacon chain would carry out op for the validator v. It covers only the
// rules (as of Electra) that depend on nothing but the validators involved. It also refuses a
// consolidation that would change the stake's owner, although the chain allows that. target is used
// only for consolidations. Errors wrap [ErrImpossible].
func Check(op *fsmpb.StakeOperation, v, target Validator) (warnings []string, err error) {
	sides := []Validator{v, target}
	roles := Roles(&fsmpb.StakeOperation{Kind: op.GetKind(), Pubkey: v.PublicKey[:], Target: target.PublicKey[:]})
	for i, role := range roles {
		if err := sides[i].checkRole(role); err != nil {
			return nil, err
		}
	}
	if v.Status == "" {
		warnings = append(warnings, "the servers have no beacon node: "+
			"status, balance and withdrawal credentials of the validator were not checked on the beacon chain")
	}
	var warning string
	switch op.GetKind() {
	case fsmpb.StakeOperation_KIND_TOP_UP:
		warning, err = checkTopUp(v, op.GetAmountGwei())
	case fsmpb.StakeOperation_KIND_WITHDRAWAL:
		warning, err = checkWithdrawal(v, op.GetAmountGwei())
	case fsmpb.StakeOperation_KIND_CONSOLIDATION:
		warning, err = checkConsolidation(v, target)
	default: // An exit has no amount or target.
	}
	if warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings, err
}

func checkTopUp(v Validator, gwei uint64) (warning string, err error) {
	if err := validator.CheckAmount(gwei, v.Credentials); err != nil {
		return "", impossible("%v", err)
	}
	return v.excessWarning(gwei), nil
}

func checkWithdrawal(v Validator, gwei uint64) (warning string, err error) {
	reservedGwei := validator.ActivationGwei + v.PendingGwei
	switch {
	case !v.Credentials.Compounding():
		return "", impossible(
			"validator %s is not compounding (0x02): its balance above 32 ETH is withdrawn automatically",
			v.PublicKey)
	case v.Status == "":
		return "", nil
	case v.BalanceGwei <= reservedGwei && v.PendingGwei > 0:
		return "", impossible(
			"validator %s has %d gwei, of which %d are already being withdrawn, and it must keep 32 ETH",
			v.PublicKey, v.BalanceGwei, v.PendingGwei)
	case v.BalanceGwei <= reservedGwei:
		return "", impossible(
			"validator %s has %d gwei and must keep 32 ETH: exit the validator to withdraw its whole balance",
			v.PublicKey, v.BalanceGwei)
	case v.Low:
		return "", impossible(
			"the effective balance of validator %s is below 32 ETH: top it up, or wait until it reaches 32 ETH",
			v.PublicKey)
	case gwei > v.BalanceGwei-reservedGwei:
		return fmt.Sprintf(
			"the validator must keep 32 ETH, so at most %d gwei are withdrawn", v.BalanceGwei-reservedGwei), nil
	}
	return "", nil
}

func checkConsolidation(v, target Validator) (warning string, err error) {
	if v.PublicKey == target.PublicKey {
		if v.IzarKey != nil {
			return "", impossible("the Izar fork has ended the change to compounding credentials")
		}
		if v.Credentials.Compounding() {
			return "", impossible("validator %s is already compounding", v.PublicKey)
		}
		return "", nil
	}
	switch {
	case v.Owner() != target.Owner():
		// The beacon chain would allow this consolidation, but the stake would change its owner.
		return "", impossible("the target's withdrawal address is %s, not %s: the stake would go to another owner",
			target.Owner(), v.Owner())
	case !target.Credentials.Compounding():
		return "", impossible("target %s is not compounding (0x02): run keysteward deposits compound for it first",
			target.PublicKey)
	}
	return target.excessWarning(v.BalanceGwei), nil
}

// Owner is the withdrawal address, if the credentials have one.
func (v Validator) Owner() common.Address {
	address, _ := v.Credentials.Address()
	return address
}

// Roles returns the role of each validator in the operation, as a column of the table in package
// conditions. The first role belongs to the operation's own validator. A consolidation into another
// validator has a second role, for its target.
func Roles(op *fsmpb.StakeOperation) []conditions.Operation {
	switch op.GetKind() {
	case fsmpb.StakeOperation_KIND_TOP_UP:
		return []conditions.Operation{conditions.TopUp}
	case fsmpb.StakeOperation_KIND_WITHDRAWAL:
		return []conditions.Operation{conditions.Withdrawal}
	case fsmpb.StakeOperation_KIND_CONSOLIDATION:
		if Receiver(op) == nil {
			return []conditions.Operation{conditions.Compounding}
		}
		return []conditions.Operation{conditions.Source, conditions.Target}
	default:
		return []conditions.Operation{conditions.ExitRequest}
	}
}

// Facts returns what package conditions needs to know about the validator to allow or refuse an
// operation.
func (v Validator) Facts() conditions.Facts {
	facts := conditions.Facts{
		Phase: conditions.PhaseOf(v.Status), Status: v.Status, Open: v.Open,
		PendingGwei: v.PendingGwei, LastPendingEpoch: v.LastPendingEpoch, WithdrawalsUnknown: v.PendingUnknown,
	}
	if v.Recent {
		facts.ExitWait = "wait until it has been active for 256 epochs (27 hours on mainnet)"
	}
	return facts
}

func (v Validator) checkRole(role conditions.Operation) error {
	if _, ok := v.Credentials.Address(); !ok && role != conditions.TopUp {
		return impossible("validator %s has no withdrawal address: change its credentials from 0x00 to 0x01 first",
			v.PublicKey)
	}
	return checkConditions(role, v.PublicKey, v.Facts())
}

func checkConditions(role conditions.Operation, pubkey validator.PublicKey, facts conditions.Facts) error {
	if reason := conditions.Refusal(role, facts); reason != "" {
		return impossible("key %s: %s", pubkey, reason)
	}
	return nil
}

func (v Validator) excessWarning(addedGwei uint64) string {
	most := cmp.Or(v.MaxGwei, v.Credentials.MaxEffectiveGwei())
	if v.BalanceGwei+v.IncomingGwei+addedGwei <= most {
		return ""
	}
	warning := fmt.Sprintf(
		"the balance above %d ETH earns nothing, and is paid out to the withdrawal address if there is one",
		most/validator.GweiPerETH)
	if v.IncomingGwei > 0 {
		warning += fmt.Sprintf(
			"; pending deposits and consolidations will already add up to %s ETH to this validator's balance",
			format.Decimal(new(big.Int).SetUint64(v.IncomingGwei), format.GweiDigits),
		)
	}
	return warning
}
