package beacontest

import (
	"fmt"
	"math"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Root is the root of a block, or the hash of a payload.
type Root = [32]byte

// State is the chain as one node sees it.
type State struct {
	Network validator.Network
	// GenesisTime and the length of slots in Spec tell the node when attestations are due.
	GenesisTime   int64
	SlotsPerEpoch uint64
	// Spec has the other constants of the chain's configuration.
	Spec map[string]any
	// Fork is the fork name in the "version" field of answers.
	Fork string

	HeadSlot, FinalizedEpoch uint64
	// Blocks is the canonical chain, oldest first.
	Blocks []Block
	// Final is the finalized block. The node has none while its root is zero.
	Final Block

	Validators map[validator.PublicKey]*Validator
	// Deposits is the queue of pending deposits. The other queues are always empty.
	Deposits []validator.DepositData
	// Heze is nil until [State.ScheduleHeze] is called.
	Heze *Heze
	// Izar is nil until [State.ScheduleIzar] is called.
	Izar *Izar

	// The node answers 404 if the function for a request is nil. SyncCommittee returns nil for an
	// internal error.
	Committees    func(slot uint64) [][]uint64
	SyncCommittee func(epoch uint64) []uint64
	Proposer      func(slot uint64) uint64
	Vote          func(slot uint64) (source, target Root)
	IsLive        func(index uint64) bool
}

// Extend makes the block the head.
func (s *State) Extend(b Block) {
	s.Blocks = append(s.Blocks, b)
	s.HeadSlot = b.Slot
}

const exitEpoch, withdrawableEpoch = 90, 95

// Validator is a validator of the chain. If it exits, it does so in epoch 90, and is withdrawable
// in epoch 95.
type Validator struct {
	Index int
	// Status is the status in the head state, and FinalStatus is the status in the finalized state.
	// A state lacks the validator if its status is "".
	Status, FinalStatus string
	Slashed             bool
	EffectiveGwei       uint64
	Credentials         validator.Credentials
}

// NewValidator returns a validator with 32 ETH, and with the same status in both states.
func NewValidator(index int, status string) *Validator {
	slashed := strings.HasSuffix(status, "_slashed")
	return &Validator{
		Index:         index,
		Status:        status,
		FinalStatus:   status,
		Slashed:       slashed,
		EffectiveGwei: validator.ActivationGwei,
	}
}

// Stake adds a [NewValidator] with the next index. Do not call it within [Node.Set].
func (n *Node) Stake(pubkey []byte, status string) *Validator {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := NewValidator(len(n.Validators), status)
	n.Validators[validator.PublicKey(pubkey)] = v
	return v
}

// JSON returns the validator as the head state lists it.
func (v *Validator) JSON(key validator.PublicKey) string { return v.encode(key, v.Status) }

func (v *Validator) encode(key validator.PublicKey, status string) string {
	exit := uint64(math.MaxUint64)
	withdrawable := exit
	exits := !strings.HasPrefix(status, "pending_") && status != "active_ongoing"
	if v.Slashed || exits {
		exit, withdrawable = exitEpoch, withdrawableEpoch
	}
	return fmt.Sprintf(`{"index":"%d","balance":"32000000001","status":%q,`+
		`"validator":{"pubkey":"%s","withdrawal_credentials":"%s","effective_balance":"%d","slashed":%t,`+
		`"activation_eligibility_epoch":"1","activation_epoch":"2","exit_epoch":"%d","withdrawable_epoch":"%d"}}`,
		v.Index, status, key, v.Credentials, v.EffectiveGwei,
		v.Slashed && status != "active_ongoing", exit, withdrawable)
}
