package beacon

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

// ErrExitRejected means that the beacon node considers a voluntary exit invalid.
var ErrExitRejected = beaconapi.NoFailover("the beacon node rejected the exit")

// NotScheduled is used in place of an epoch for an event that is not scheduled, such as an exit.
const NotScheduled = uint64(beaconapi.FarFuture)

// Exits reads validators and submits their voluntary exits.
type Exits struct {
	stateSource
	nodes *beaconapi.Nodes
	// rules caches the chain's rules, which never change.
	rules atomic.Pointer[Rules]
	// withdrawals caches the queue of partial withdrawals, as last read for [TryQueue] or
	// [RecallQueue].
	withdrawals atomic.Pointer[withdrawalQueue]
}

// NewExits returns an Exits without connecting to a beacon node. Errors wrap ErrConfig.
func NewExits(cfg beaconapi.Config) (*Exits, error) {
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	return &Exits{nodes: n}, nil
}

// Validator is a validator on the beacon chain.
type Validator struct {
	Index                 uint64
	Status                string
	BalanceGwei           uint64
	WithdrawalCredentials validator.Credentials
	// ActivationEpoch, ExitEpoch and WithdrawableEpoch can be [NotScheduled].
	ActivationEpoch, ExitEpoch, WithdrawableEpoch uint64
	// EffectiveGwei is the effective balance.
	EffectiveGwei uint64
	// PendingGwei is the sum of the validator's queued partial withdrawals. LastPendingEpoch is the
	// epoch in which the last of these withdrawals becomes payable.
	PendingGwei, LastPendingEpoch uint64
	// PendingUnknown says why the queue of partial withdrawals could not be read.
	PendingUnknown string
	// HeadSlot is the slot of the beacon node's newest block.
	HeadSlot uint64
	// Izar is nil before that fork.
	Izar *beaconapi.IzarRecord
}

// Validator returns the validator with a public key, or nil if the chain does not know the key.
func (e *Exits) Validator(ctx context.Context, pubkey validator.PublicKey) (*Validator, error) {
	found, err := e.Validators(ctx, []validator.PublicKey{pubkey})
	return found[pubkey], err
}

// Validators returns the validator of each public key. It omits keys that the chain does not know.
func (e *Exits) Validators(
	ctx context.Context, pubkeys []validator.PublicKey,
) (map[validator.PublicKey]*Validator, error) {
	return e.Lookup(ctx, pubkeys, RequireQueue)
}

// Lookup is like [Exits.Validators], for callers that can do without the pending withdrawals.
func (e *Exits) Lookup(
	ctx context.Context, pubkeys []validator.PublicKey, use QueueUse,
) (map[validator.PublicKey]*Validator, error) {
	return beaconapi.AskSynced(ctx, e.nodes,
		func(c *beaconapi.Client, head uint64) (map[validator.PublicKey]*Validator, error) {
			found := make(map[validator.PublicKey]*Validator, len(pubkeys))
			for batch := range slices.Chunk(pubkeys, c.Config.Batch) {
				if err := e.addValidators(ctx, c, batch, found); err != nil {
					return nil, err
				}
			}
			compounding := make(map[uint64]*Validator)
			for _, v := range found {
				v.HeadSlot = head
				if v.WithdrawalCredentials.Compounding() {
					compounding[v.Index] = v
				}
			}
			if err := e.useQueue(ctx, c, compounding, use); err != nil {
				return nil, err
			}
			return found, nil
		})
}

// readValidator reads one validator from the head state. It returns nil if the chain does not know
// the key.
func (e *Exits) readValidator(
	ctx context.Context, c *beaconapi.Client, pubkey validator.PublicKey,
) (*Validator, error) {
	found := make(map[validator.PublicKey]*Validator)
	err := e.addValidators(ctx, c, []validator.PublicKey{pubkey}, found)
	return found[pubkey], err
}

func (e *Exits) addValidators(
	ctx context.Context, c *beaconapi.Client, pubkeys []validator.PublicKey, found map[validator.PublicKey]*Validator,
) error {
	all, err := keystate.Validators(ctx, c, e.view(), beaconapi.StateHead, pubkeys)
	if err != nil {
		return err
	}
	for pubkey, v := range all {
		found[pubkey], err = detailsOf(v)
		if err != nil {
			return err
		}
	}
	return nil
}

func detailsOf(v beaconapi.Validator) (*Validator, error) {
	credentials, err := hex.DecodeString(strings.TrimPrefix(v.Validator.WithdrawalCredentials, "0x"))
	hasCredentials := err == nil && len(credentials) == len(validator.Credentials{})
	if v.Balance == nil || v.Validator.ActivationEpoch == nil || !hasCredentials {
		return nil, fmt.Errorf("validator %s: missing or invalid field", v.Validator.Pubkey)
	}
	return &Validator{
		Index:                 uint64(*v.Index),
		Status:                v.Status,
		BalanceGwei:           uint64(*v.Balance),
		WithdrawalCredentials: validator.Credentials(credentials),
		ActivationEpoch:       uint64(*v.Validator.ActivationEpoch),
		ExitEpoch:             uint64(*v.Validator.ExitEpoch),
		WithdrawableEpoch:     uint64(*v.Validator.WithdrawableEpoch),
		EffectiveGwei:         uint64(*v.Validator.EffectiveBalance),
		Izar:                  v.Izar,
	}, nil
}

// Rules are the chain's rules for exits.
type Rules struct {
	CapellaForkVersion [4]byte
	// MinActiveEpochs is how long a validator has to be active before it can exit.
	MinActiveEpochs uint64
	// ExitDelay is the minimum number of epochs until an exit takes effect. WithdrawalDelay is the
	// number of further epochs until the stake can be withdrawn.
	ExitDelay, WithdrawalDelay uint64
	// SyncPeriod is the number of epochs for which a sync committee serves. It is 0 if the beacon
	// node does not say.
	SyncPeriod uint64
}

type specAnswer struct {
	Data struct {
		CapellaForkVersion string            `json:"CAPELLA_FORK_VERSION"`
		ElectraEpoch       beaconapi.Number  `json:"ELECTRA_FORK_EPOCH"`
		SlotsPerEpoch      beaconapi.Number  `json:"SLOTS_PER_EPOCH"`
		SyncPeriod         beaconapi.Number  `json:"EPOCHS_PER_SYNC_COMMITTEE_PERIOD"`
		CommitteePeriod    *beaconapi.Number `json:"SHARD_COMMITTEE_PERIOD"`
		SeedLookahead      *beaconapi.Number `json:"MAX_SEED_LOOKAHEAD"`
		WithdrawalDelay    *beaconapi.Number `json:"MIN_VALIDATOR_WITHDRAWABILITY_DELAY"`
	} `json:"data"`
}

// Rules reads the rules from the beacon node.
func (e *Exits) Rules(ctx context.Context) (Rules, error) {
	if known := e.rules.Load(); known != nil {
		return *known, nil
	}
	rules, err := beaconapi.AskSynced(ctx, e.nodes, func(c *beaconapi.Client, _ uint64) (Rules, error) {
		return readRules(ctx, c)
	})
	if err == nil {
		e.rules.Store(&rules)
	}
	return rules, err
}

func readSpec(ctx context.Context, c *beaconapi.Client) (specAnswer, error) {
	return beaconapi.Ask[specAnswer](ctx, c, http.MethodGet, "/eth/v1/config/spec", nil)
}

func readRules(ctx context.Context, c *beaconapi.Client) (Rules, error) {
	answer, err := readSpec(ctx, c)
	if err != nil {
		return Rules{}, err
	}
	d := answer.Data
	version, err := hex.DecodeString(strings.TrimPrefix(d.CapellaForkVersion, "0x"))
	hasVersion := err == nil && len(version) == 4
	hasDelays := d.CommitteePeriod != nil && d.SeedLookahead != nil && d.WithdrawalDelay != nil
	if !hasVersion || !hasDelays {
		return Rules{}, fmt.Errorf("the specification of beacon node %s lacks rules for exits", c.Origin)
	}
	return Rules{
		CapellaForkVersion: [4]byte(version),
		MinActiveEpochs:    uint64(*d.CommitteePeriod),
		ExitDelay:          1 + uint64(*d.SeedLookahead),
		WithdrawalDelay:    uint64(*d.WithdrawalDelay),
		SyncPeriod:         uint64(d.SyncPeriod),
	}, nil
}

// Exit is a signed voluntary exit.
type Exit struct {
	Epoch, ValidatorIndex uint64
	Signature             validator.Signature
}

// MarshalJSON returns a SignedVoluntaryExit of the Beacon API.
func (x Exit) MarshalJSON() ([]byte, error) {
	var signed struct {
		Message struct {
			Epoch          uint64 `json:"epoch,string"`
			ValidatorIndex uint64 `json:"validator_index,string"`
		} `json:"message"`
		Signature validator.Signature `json:"signature"`
	}
	signed.Message.Epoch = x.Epoch
	signed.Message.ValidatorIndex = x.ValidatorIndex
	signed.Signature = x.Signature
	return json.Marshal(signed)
}

// JustifiedEpoch returns the source epoch for attestations in the epoch that begins at firstSlot.
// It fails if the beacon node's head is before that slot, because the processing at the end of an
// epoch can still justify a later source.
func (e *Exits) JustifiedEpoch(ctx context.Context, firstSlot uint64) (uint64, error) {
	return beaconapi.AskSynced(ctx, e.nodes, func(c *beaconapi.Client, head uint64) (uint64, error) {
		if head < firstSlot {
			return 0, fmt.Errorf("%w: its head is slot %d, before the present epoch", beaconapi.ErrSyncing, head)
		}
		justified, _, err := c.Checkpoints(ctx)
		return uint64(justified), err
	})
}

// HeadSlot returns the slot of a synced beacon node's newest block.
func (e *Exits) HeadSlot(ctx context.Context) (uint64, error) {
	return beaconapi.AskSynced(ctx, e.nodes, func(_ *beaconapi.Client, head uint64) (uint64, error) {
		return head, nil
	})
}

// PrevailingJustified returns the justified epoch that most beacon nodes show, or own if that is no
// valid second opinion. Use it for warnings only: a source must be safe on every chain.
func (e *Exits) PrevailingJustified(ctx context.Context, slotsPerEpoch, own uint64) uint64 {
	if progress, known := e.nodes.PrevailingProgress(ctx, slotsPerEpoch, own); known {
		return progress.Justified
	}
	return own
}

// submitGrace is how long the other beacon nodes may take once one has accepted an exit. A slower
// node gets the exit when the controller resends it.
const submitGrace = time.Second

// Submit sends an exit to all beacon nodes, and succeeds if one accepts it. Repeating is safe. The
// error wraps ErrExitRejected only if every node that was sent the exit has rejected it as invalid,
// so that no node can have it.
func (e *Exits) Submit(ctx context.Context, x Exit) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	giveUp := time.AfterFunc(e.nodes.Config.Timeout, cancel)
	defer giveUp.Stop()
	var accepted sync.Once
	networkErrs := make([]error, len(e.nodes.Clients))
	postErrs := make([]error, len(e.nodes.Clients))
	var sending sync.WaitGroup
	for i, c := range e.nodes.Clients {
		sending.Go(func() {
			networkErrs[i] = c.RecheckNetwork(ctx)
			if networkErrs[i] != nil {
				return
			}
			postErrs[i] = postExit(ctx, c, x)
			if postErrs[i] == nil {
				accepted.Do(func() { giveUp.Reset(submitGrace) })
			}
		})
	}
	sending.Wait()
	for i := range postErrs {
		if networkErrs[i] == nil && postErrs[i] == nil {
			return nil
		}
	}
	all := errors.Join(slices.Concat(postErrs, networkErrs)...)
	mayHaveArrived := func(err error) bool { return err != nil && !errors.Is(err, ErrExitRejected) }
	if slices.ContainsFunc(postErrs, mayHaveArrived) {
		// Not wrapped, because the rejection by another node does not decide the outcome.
		return errors.New(all.Error())
	}
	return all
}

// postExit puts an exit into the operation pool of one beacon node.
func postExit(ctx context.Context, c *beaconapi.Client, x Exit) error {
	body, err := json.Marshal(x)
	if err != nil {
		return fmt.Errorf("encode exit: %w", err)
	}
	_, err = c.Send(ctx, http.MethodPost, "/eth/v1/beacon/pool/voluntary_exits", body)
	if refused, is := errors.AsType[*outside.Refusal](err); is && refused.Status == http.StatusBadRequest {
		return fmt.Errorf("%w: %q", ErrExitRejected, refused.Reason)
	}
	if err != nil {
		return fmt.Errorf("submit exit to beacon node %s: %w", c.Origin, err)
	}
	return nil
}
