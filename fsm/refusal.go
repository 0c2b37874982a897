package fsm

import (
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/signerreason"
)

// Code says why a command was refused. The values must never change. They go into a hash that must
// be equal on all members, and the API derives its problem types from them.
type Code string

// These are the general codes of refusals. Others are declared beside the commands that use them.
const (
	// StaleSession means that the command was proposed in a leadership session that has ended.
	StaleSession Code = "stale-session"
	// StaleFence means that the allocation or key has changed since the caller read it.
	StaleFence Code = "stale-fence"
	// NotFound means that the object of the command does not exist.
	NotFound Code = "not-found"
	// KeyInUse means that the key is held, shared, reserved or in quarantine, or has a pending
	// deposit.
	KeyInUse Code = "key-in-use"
	// Invalid means that a field of the command is invalid.
	Invalid = Code(signerreason.Invalid)
	// SeedExists means that the cluster already has a different seed.
	SeedExists Code = "seed-exists"
	// SeedMissing means that the cluster has no seed yet.
	SeedMissing Code = "seed-missing"
	// KeyringExists means that the cluster already has a keyring.
	KeyringExists Code = "keyring-exists"
	// StaleKeyring means that the keyring has changed since the command was created.
	StaleKeyring Code = "stale-keyring"
	// StaleSeal means that a ciphertext was encrypted with a data key that the cluster does not
	// accept.
	StaleSeal Code = "stale-seal"
	// StaleIndex means that the seed indexes or the keys are already in use.
	StaleIndex Code = "stale-index"
	// StaleNonce means that the nonce is not the account's next one.
	StaleNonce Code = "stale-nonce"
	// NotPlanned means that the deposit is not waiting to be signed.
	NotPlanned Code = "not-planned"
	// ForeignChain means that the chain ID is recorded with a different genesis hash.
	ForeignChain Code = "foreign-chain"
	// AccountStopped means that the funding account was stopped, usually because another party uses
	// it, and no operator has resumed deposits.
	AccountStopped Code = "account-stopped"
	// PoolShort means that the request allows no new deposits, and there are too few free keys.
	PoolShort Code = "pool-short"
	// NoKeysLeft means that a pod has lost as many keys as it asks for.
	NoKeysLeft Code = "no-keys-left"
	// TokenExists means that a token with the same ID exists and differs from the requested one.
	TokenExists Code = "token-exists"
	// TooManyTokens means that the cluster has the maximum number of tokens.
	TooManyTokens Code = "too-many-tokens"
	// Exists means that an object of this name already exists.
	Exists Code = "exists"
	// InUse means that something else uses the object.
	InUse Code = "in-use"
	// TooMany means that a limit has been reached.
	TooMany Code = "too-many"
	// WrongState means that the current state of the object does not allow the command.
	WrongState Code = "wrong-state"
	// Incomplete means that the logical cloud lacks something that it needs to be instantiated.
	Incomplete Code = "incomplete"
	// StaleGeneration means that the command refers to an outdated key or certificate request of a
	// logical cloud.
	StaleGeneration Code = "stale-generation"
	// RestoreUnconfirmed means that a restore still blocks the command. Either no operator has
	// confirmed the restore, or the funding account's next nonce is not known yet.
	RestoreUnconfirmed Code = "restore-unconfirmed"
	// RestoreIncomplete means that the restore cannot be confirmed yet (see [Missing]).
	RestoreIncomplete Code = "restore-incomplete"
	// DamagedBackup means that the upload is not a backup, or is not the backup that the command
	// describes.
	DamagedBackup Code = "damaged-backup"
	// NotHolder means that the pod does not hold the key through the remote signer.
	NotHolder = Code(signerreason.NotHolder)
	// CustodyFixed means that a pod tried to switch between holding its keys as keystores and using
	// the remote signer.
	CustodyFixed Code = "custody-fixed"
	// Slashable means that the signature could get the validator slashed.
	Slashable = Code(signerreason.Slashable)
	// HistoryUnknown means that the cluster does not know what the key has signed elsewhere. To
	// rule out a conflict, the key may not sign until the current epoch has ended.
	HistoryUnknown = Code(signerreason.HistoryUnknown)
	// LowWatermark means that another party may have signed a conflicting message before the key
	// came to the remote signer.
	LowWatermark = Code(signerreason.LowWatermark)
	// ClockDiffers means that the slot of a message is too far from the current slot by the
	// leader's clock.
	ClockDiffers = Code(signerreason.ClockDiffers)
	// NotPending means that the deposit has no signed transaction that waits for inclusion.
	NotPending Code = "not-pending"
)

// Refusal is the answer to a command that the state does not allow. Every node gives the same
// refusal. The command has changed nothing except the audit log.
type Refusal struct {
	Code Code
	// Detail is the exact reason with its arguments, such as "fence-outdated fence=3 pod=ns/a
	// current=4". Package refusaltext turns it into a message for users.
	Detail string
	// text is the refusal as a sentence. Audit records store it instead of Detail while the cluster
	// is below [RefusalCodeLevel].
	text string
}

// Error implements error.
func (r *Refusal) Error() string { return fmt.Sprintf("%s: %s", r.Code, r.Detail) }

// Is lets errors.Is match refusals by code.
func (r *Refusal) Is(target error) bool {
	t, ok := target.(*Refusal)
	return ok && t.Code == r.Code && t.Detail == ""
}

// Refused returns a target for errors.Is that matches every refusal with the code.
func Refused(code Code) error { return &Refusal{Code: code} }

// refusalReason describes one cause of refusals. refusal_reasons.go explains its fields.
type refusalReason struct {
	code            Code
	name            string
	arguments, text string
	// count is the number of arguments that a refusal with this reason takes.
	count int
}

// reasons has all reasons by name. Only tests read it.
var reasons = map[string]refusalReason{}

func newReason(code Code, name, arguments, text string, count int) refusalReason {
	reasons[name] = refusalReason{code, name, arguments, text, count}
	return reasons[name]
}

// refuse builds a refusal from one value for each argument of the reason.
func (r refusalReason) refuse(values ...any) *Refusal {
	var detail strings.Builder
	detail.WriteString(r.name)
	for i, argument := range strings.Fields(r.arguments) {
		if argument != "_" {
			//nolint:gosec // TestRefusalReasonsHaveMessages counts them
			detail.WriteString(audit.Argument(argument, values[i]))
		}
	}
	refusal := &Refusal{Code: r.code, Detail: detail.String()}
	if r.text != "" {
		refusal.text = fmt.Sprintf(r.text, values...)
	}
	return refusal
}

// reason0 to reason6 each register a reason and return a function that builds its refusals. The
// digit is the number of arguments that this function takes, so the compiler checks every call.

func reason0(code Code, name, arguments, text string) func() *Refusal {
	r := newReason(code, name, arguments, text, 0)
	return func() *Refusal { return r.refuse() }
}

func reason1(code Code, name, arguments, text string) func(a any) *Refusal {
	r := newReason(code, name, arguments, text, 1)
	return func(a any) *Refusal { return r.refuse(a) }
}

func reason2(code Code, name, arguments, text string) func(a, b any) *Refusal {
	r := newReason(code, name, arguments, text, 2)
	return func(a, b any) *Refusal { return r.refuse(a, b) }
}

func reason3(code Code, name, arguments, text string) func(a, b, c any) *Refusal {
	r := newReason(code, name, arguments, text, 3)
	return func(a, b, c any) *Refusal { return r.refuse(a, b, c) }
}

func reason4(code Code, name, arguments, text string) func(a, b, c, d any) *Refusal {
	r := newReason(code, name, arguments, text, 4)
	return func(a, b, c, d any) *Refusal { return r.refuse(a, b, c, d) }
}

func reason5(code Code, name, arguments, text string) func(a, b, c, d, e any) *Refusal {
	r := newReason(code, name, arguments, text, 5)
	return func(a, b, c, d, e any) *Refusal { return r.refuse(a, b, c, d, e) }
}

func reason6(code Code, name, arguments, text string) func(a, b, c, d, e, f any) *Refusal {
	r := newReason(code, name, arguments, text, 6)
	return func(a, b, c, d, e, f any) *Refusal { return r.refuse(a, b, c, d, e, f) }
}
