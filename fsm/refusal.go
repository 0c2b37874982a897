package fsm

import (
	"fmt"
	"strconv"
	"strings"
)

// Code says why a command is refused. Codes are stable: the API's problem types follow from
// them.
type Code string

// Reasons for which the state machine refuses a command.
const (
	// StaleSession: the command was decided in a leadership session that has ended.
	StaleSession Code = "stale-session"
	// StaleFence: the allocation has changed since the caller read it.
	StaleFence Code = "stale-fence"
	// NotFound: the object of the command does not exist.
	NotFound Code = "not-found"
	// KeyInUse: the key is held, quarantined, or has a pending deposit.
	KeyInUse Code = "key-in-use"
	// Invalid: a field of the command is invalid.
	Invalid Code = "invalid"
	// SeedExists: the cluster has another seed.
	SeedExists Code = "seed-exists"
	// SeedMissing: the cluster has no seed yet.
	SeedMissing Code = "seed-missing"
	// KeyringExists: the cluster already has a keyring.
	KeyringExists Code = "keyring-exists"
	// StaleKeyring: the keyring has changed since the command was made.
	StaleKeyring Code = "stale-keyring"
	// StaleSeal: a ciphertext is under a data key that the keyring does not have.
	StaleSeal Code = "stale-seal"
	// StaleIndex: the seed's indexes or the keys are already used.
	StaleIndex Code = "stale-index"
	// StaleNonce: the nonce is not the account's next one.
	StaleNonce Code = "stale-nonce"
	// NotPlanned: the deposit is not waiting to be signed.
	NotPlanned Code = "not-planned"
	// ForeignChain: the chain ID is recorded with another genesis.
	ForeignChain Code = "foreign-chain"
	// AccountStopped: another party uses the funding account, and no operator has resumed
	// deposits.
	AccountStopped Code = "account-stopped"
	// PoolShort: the request is for the pool only, which has too few free keys.
	PoolShort Code = "pool-short"
	// TokenExists: the token exists for another caller, or another token has its ID.
	TokenExists Code = "token-exists"
	// TooManyTokens: the limit is reached; revoke some first.
	TooManyTokens Code = "too-many-tokens"
	// Exists: an object of this name already exists.
	Exists Code = "exists"
	// InUse: something else uses the object.
	InUse Code = "in-use"
	// TooMany: the limit is reached.
	TooMany Code = "too-many"
	// WrongState: not possible in the present state.
	WrongState Code = "wrong-state"
	// Incomplete: the logical cloud cannot be instantiated yet.
	Incomplete Code = "incomplete"
	// StaleGeneration: the command is about an earlier generation, round or request of a
	// logical cloud's certificate.
	StaleGeneration Code = "stale-generation"
	// RestoreUnconfirmed: an operator has to confirm a restore first, or the next nonce of a
	// funding account is unknown since one.
	RestoreUnconfirmed Code = "restore-unconfirmed"
	// RestoreIncomplete: the restore cannot be confirmed yet, see [Missing].
	RestoreIncomplete Code = "restore-incomplete"
	// DamagedBackup: the upload is not a backup, or not the announced one.
	DamagedBackup Code = "damaged-backup"
	// NotHolder: the pod does not hold the key, or has its keystore.
	NotHolder Code = "not-holder"
	// CustodyFixed: the pod has keystores and asked for keys with the remote signer, or the reverse.
	CustodyFixed Code = "custody-fixed"
	// Slashable: the signature could get the validator slashed.
	Slashable Code = "slashable"
	// HistoryUnknown: another party may have signed with the key until the end of this epoch.
	HistoryUnknown Code = "history-unknown"
	// LowWatermark: another party may have signed a conflicting message before the key came to the remote signer.
	LowWatermark Code = "low-watermark"
	// ClockDiffers: the slot of an attestation is more than an epoch from the leader's.
	ClockDiffers Code = "clock-differs"
	// NotPending: the deposit is not signed and waiting for inclusion.
	NotPending Code = "not-pending"
)

// Refusal is the answer to a command that the state does not allow. It is deterministic, and
// the state did not change.
type Refusal struct {
	Code Code
	// Detail is the exact reason with its arguments: fence-outdated fence=3 pod=ns/a current=4.
	// Package refusaltext has words for it.
	Detail string
	// text is the detail in records below feature level 2.
	text string
}

// Error implements error.
func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", r.Code, r.Detail) }

// Is lets errors.Is match refusals by code.
func (r *Refusal) Is(target error) bool {
	t, ok := target.(*Refusal)
	return ok && t.Code == r.Code && t.Detail == ""
}

// Refused is the target with which errors.Is matches every refusal with the code.
func Refused(code Code) error { return &Refusal{Code: code} }

// reason is why a command is refused.
type reason struct {
	code            Code
	name            string
	arguments, text string
	count           int // of the values that its function takes
}

// reasons are all of them, by name, for tests.
var reasons = map[string]reason{}

func newReason(code Code, name, arguments, text string, count int) reason {
	reasons[name] = reason{code, name, arguments, text, count}
	return reasons[name]
}

// refuse takes a value for each argument of the reason.
func (why reason) refuse(values ...any) *Refusal {
	var detail strings.Builder
	detail.WriteString(why.name)
	for i, argument := range strings.Fields(why.arguments) {
		if argument != "_" {
			detail.WriteString(" " + argument + "=" + valueText(values[i])) //nolint:gosec // TestReasonsHaveWords counts them
		}
	}
	refusal := &Refusal{Code: why.code, Detail: detail.String()}
	if why.text != "" {
		refusal.text = fmt.Sprintf(why.text, values...)
	}
	return refusal
}

// reason0 to reason6 define a reason as a function, so that the compiler counts its arguments.

func reason0(code Code, name, arguments, text string) func() *Refusal {
	why := newReason(code, name, arguments, text, 0)
	return func() *Refusal { return why.refuse() }
}

func reason1(code Code, name, arguments, text string) func(a any) *Refusal {
	why := newReason(code, name, arguments, text, 1)
	return func(a any) *Refusal { return why.refuse(a) }
}

func reason2(code Code, name, arguments, text string) func(a, b any) *Refusal {
	why := newReason(code, name, arguments, text, 2)
	return func(a, b any) *Refusal { return why.refuse(a, b) }
}

func reason3(code Code, name, arguments, text string) func(a, b, c any) *Refusal {
	why := newReason(code, name, arguments, text, 3)
	return func(a, b, c any) *Refusal { return why.refuse(a, b, c) }
}

func reason4(code Code, name, arguments, text string) func(a, b, c, d any) *Refusal {
	why := newReason(code, name, arguments, text, 4)
	return func(a, b, c, d any) *Refusal { return why.refuse(a, b, c, d) }
}

func reason5(code Code, name, arguments, text string) func(a, b, c, d, e any) *Refusal {
	why := newReason(code, name, arguments, text, 5)
	return func(a, b, c, d, e any) *Refusal { return why.refuse(a, b, c, d, e) }
}

func reason6(code Code, name, arguments, text string) func(a, b, c, d, e, f any) *Refusal {
	why := newReason(code, name, arguments, text, 6)
	return func(a, b, c, d, e, f any) *Refusal { return why.refuse(a, b, c, d, e, f) }
}

// valueText is hashed with the audit record: the same in every version of this program and
// of Go, which is why it has no names of enumerated values, and quotes all but ASCII.
func valueText(value any) string {
	switch v := value.(type) {
	case []byte:
		return hexName(v)
	case bool:
		return strconv.FormatBool(v)
	case string:
		if v == "" || strings.ContainsFunc(v, func(r rune) bool { return r <= ' ' || r == '"' || r == '\\' || r > '~' }) {
			return strconv.QuoteToASCII(v)
		}
		return v
	default:
		return fmt.Sprintf("%d", v)
	}
}
