package beaconapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ValidatorsAnswer is the response to postStateValidators. A response without the field
// execution_optimistic counts as optimistic. A response without the field finalized counts as not
// finalized.
type ValidatorsAnswer struct {
	Optimistic *bool             `json:"execution_optimistic"`
	Finalized  *bool             `json:"finalized"`
	Data       []json.RawMessage `json:"data"`
}

// IsFinal reports whether the response is marked as both verified and finalized.
func (a ValidatorsAnswer) IsFinal() bool {
	return CheckVerified(a.Optimistic) == nil && a.Finalized != nil && *a.Finalized
}

// Validator is one validator of a response. Missing fields are nil.
type Validator struct {
	Index     *Number `json:"index"`
	Balance   *Number `json:"balance"`
	Status    string  `json:"status"`
	Validator struct {
		Pubkey                string  `json:"pubkey"`
		WithdrawalCredentials string  `json:"withdrawal_credentials"`
		EffectiveBalance      *Number `json:"effective_balance"`
		ActivationEpoch       *Number `json:"activation_epoch"`
		Slashed               *bool   `json:"slashed"`
		ExitEpoch             *Number `json:"exit_epoch"`
		WithdrawableEpoch     *Number `json:"withdrawable_epoch"`
		// The Izar fork adds these fields, and removes the withdrawal credentials.
		Version             *Number `json:"version"`
		VRFRoot             Bits    `json:"vrf_root"`
		ExecutionAddress    Address `json:"execution_address"`
		MaxEffectiveBalance Number  `json:"max_effective_balance"`
	} `json:"validator"`
	// Izar is set by [Validator.AsOf].
	Izar *IzarRecord `json:"-"`
}

var errContradiction = errors.New("inconsistent status and epochs")

// statusForm matches any well-formed status, even an unknown one, because the Beacon API has
// renamed statuses before.
var statusForm = regexp.MustCompile(`^[a-z]+(_[a-zA-Z]+)*$`)

// MaxStatus is the maximum length of a validator's status, in bytes.
const MaxStatus = 64

// ParseValidator decodes and checks one validator. It pads a key of the Izar fork to 48 bytes.
func ParseValidator(raw json.RawMessage) (pubkey validator.PublicKey, v Validator, err error) {
	if err := json.Unmarshal(raw, &v); err != nil {
		return pubkey, v, fmt.Errorf("decode validator: %w", err)
	}
	pubkey, err = validator.ParseAnyKey(v.Validator.Pubkey)
	if err != nil {
		return pubkey, v, fmt.Errorf("decode validator: %w", err)
	}
	if len(v.Status) > MaxStatus || !statusForm.MatchString(v.Status) {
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
func (v Validator) isConsistent() bool {
	hasExitEpoch := *v.Validator.ExitEpoch != FarFuture
	withdrawable := *v.Validator.WithdrawableEpoch != FarFuture
	slashed := *v.Validator.Slashed
	switch {
	case strings.HasSuffix(v.Status, "_slashed"):
		if !slashed {
			return false
		}
	// The withdrawal_ statuses apply to both slashed and unslashed validators. The remaining ones
	// imply "not slashed".
	case !strings.HasPrefix(v.Status, "withdrawal_"):
		if slashed {
			return false
		}
	}
	if v.hasEnded() || slashed {
		return hasExitEpoch && withdrawable
	}
	return true
}

func (v Validator) hasEnded() bool {
	return strings.HasPrefix(v.Status, "exited_") || strings.HasPrefix(v.Status, "withdrawal_")
}

// Validators reads validators by public key or index. The response may omit requested validators,
// and may contain others.
func (c *Client) Validators(ctx context.Context, state string, ids []string) (ValidatorsAnswer, error) {
	body, err := json.Marshal(struct {
		IDs []string `json:"ids"`
	}{ids})
	if err != nil {
		return ValidatorsAnswer{}, fmt.Errorf("encode %d public keys: %w", len(ids), err)
	}
	return Ask[ValidatorsAnswer](ctx, c, http.MethodPost, "/eth/v1/beacon/states/"+state+"/validators", body)
}
