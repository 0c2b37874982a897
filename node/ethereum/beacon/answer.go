package beacon

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// number is an unsigned integer, which the Beacon API encodes as a string. Older servers encode
// chain IDs as numbers.
type number uint64

// UnmarshalJSON implements json.Unmarshaler.
func (n *number) UnmarshalJSON(data []byte) error {
	text := string(data)
	if len(text) >= 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	value, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fmt.Errorf("%.40q is not an unsigned integer", text)
	}
	*n = number(value)
	return nil
}

// farFuture is FAR_FUTURE_EPOCH of the consensus specifications. It marks an event that is not scheduled.
const farFuture number = math.MaxUint64

// validatorsAnswer is the response to postStateValidators. A response without the field execution_optimistic counts as
// optimistic. A response without the field finalized counts as not finalized.
type validatorsAnswer struct {
	Optimistic *bool             `json:"execution_optimistic"`
	Finalized  *bool             `json:"finalized"`
	Data       []json.RawMessage `json:"data"`
}

func (a validatorsAnswer) isFinal() bool {
	return checkVerified(a.Optimistic) == nil && a.Finalized != nil && *a.Finalized
}

// beaconValidator is one validator of a response. Missing fields are nil.
type beaconValidator struct {
	Index     *number `json:"index"`
	Balance   *number `json:"balance"`
	Status    string  `json:"status"`
	Validator struct {
		Pubkey                string  `json:"pubkey"`
		WithdrawalCredentials string  `json:"withdrawal_credentials"`
		EffectiveBalance      *number `json:"effective_balance"`
		ActivationEpoch       *number `json:"activation_epoch"`
		Slashed               *bool   `json:"slashed"`
		ExitEpoch             *number `json:"exit_epoch"`
		WithdrawableEpoch     *number `json:"withdrawable_epoch"`
	} `json:"validator"`
}

var errContradiction = errors.New("inconsistent status and epochs")

// statusForm matches any well-formed status, even an unknown one, because the Beacon API has renamed statuses before.
var statusForm = regexp.MustCompile(`^[a-z]+(_[a-zA-Z]+)*$`)

const maxStatus = 64

// parseValidator decodes and checks one validator.
func parseValidator(raw json.RawMessage) (pubkey validator.PublicKey, v beaconValidator, err error) {
	if err := json.Unmarshal(raw, &v); err != nil {
		return pubkey, v, fmt.Errorf("decode validator: %w", err)
	}
	pubkey, err = validator.ParsePublicKey(v.Validator.Pubkey)
	if err != nil {
		return pubkey, v, fmt.Errorf("decode validator: %w", err)
	}
	if len(v.Status) > maxStatus || !statusForm.MatchString(v.Status) {
		return pubkey, v, fmt.Errorf("validator %s: invalid status %.80q", pubkey, v.Status)
	}
	if v.Index == nil || v.Validator.EffectiveBalance == nil || v.Validator.Slashed == nil ||
		v.Validator.ExitEpoch == nil || v.Validator.WithdrawableEpoch == nil {
		return pubkey, v, fmt.Errorf("validator %s: missing field", pubkey)
	}
	if !v.isConsistent() {
		return pubkey, v, fmt.Errorf("validator %s with status %s: %w", pubkey, v.Status, errContradiction)
	}
	return pubkey, v, nil
}

// isConsistent reports whether status, epochs and slashed flag are consistent.
func (v beaconValidator) isConsistent() bool {
	leaves := *v.Validator.ExitEpoch != farFuture
	withdrawable := *v.Validator.WithdrawableEpoch != farFuture
	slashed := *v.Validator.Slashed
	switch {
	case strings.HasSuffix(v.Status, "_slashed"):
		if !slashed {
			return false
		}
	// The withdrawal_ statuses apply to both slashed and unslashed validators. The remaining ones imply "not slashed".
	case !strings.HasPrefix(v.Status, "withdrawal_"):
		if slashed {
			return false
		}
	}
	if v.hasEnded() || slashed {
		return leaves && withdrawable
	}
	return true
}

func (v beaconValidator) hasEnded() bool {
	return strings.HasPrefix(v.Status, "exited_") || strings.HasPrefix(v.Status, "withdrawal_")
}

// retireReason returns why the key has to be retired, or "".
func (v beaconValidator) retireReason() string {
	switch {
	case *v.Validator.Slashed:
		return fsm.RetiredSlashed
	case strings.HasPrefix(v.Status, "withdrawal_"):
		return fsm.RetiredWithdrawn
	case strings.HasPrefix(v.Status, "exited_"):
		return fsm.RetiredExited
	}
	return ""
}

func (v beaconValidator) record(pubkey []byte) *fsmpb.Validator {
	return &fsmpb.Validator{
		Pubkey: pubkey, Status: v.Status, Index: uint64(*v.Index),
		EffectiveBalanceGwei: uint64(*v.Validator.EffectiveBalance),
	}
}

// hasChanged reports whether the validator differs from what the state has recorded for its key.
func hasChanged(k *fsmpb.Key, v *fsmpb.Validator) bool {
	return k.GetValidatorStatus() != v.GetStatus() || k.GetValidatorIndex() != v.GetIndex() ||
		k.GetEffectiveBalanceGwei() != v.GetEffectiveBalanceGwei()
}
