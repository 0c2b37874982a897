package beacon

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/watcher"
)

type (
	// Watcher follows the blocks, and finds in them what the cluster's validators did.
	Watcher = watcher.Watcher
	// Clock converts between times, slots and epochs.
	Clock = beaconapi.Clock
	// Summary is what a [Watcher] has found.
	Summary = watcher.Summary
	// Counts are duties as the chain recorded them.
	Counts = watcher.Counts
	// Holder is the pool and pod to which a key's duties are attributed.
	Holder = watcher.Holder
	// Group has the duties of a pod or a pool in one epoch.
	Group = watcher.Group
	// Missing says which keys of a [Group] miss their attestations.
	Missing = watcher.Missing
	// MissingKey is one of these keys.
	MissingKey = watcher.MissingKey
	// Grants knows since when pods have had their keys.
	Grants = watcher.Grants
	// KeyDuties are the duties of one validator.
	KeyDuties = watcher.KeyDuties
	// RecentDuties has a validator's results in the latest epochs.
	RecentDuties = watcher.RecentDuties
	// Proposal is a block that a validator has or had to propose.
	Proposal = watcher.Proposal
	// Streak counts the latest proposals of a pool that have all failed.
	Streak = watcher.Streak
	// Hour sums up the duties of one hour.
	Hour = watcher.Hour
	// PoolHour is one pool's part of an [Hour].
	PoolHour = watcher.PoolHour
	// Span is a period of time.
	Span = watcher.Span
	// Standstill describes a chain without recent blocks.
	Standstill = watcher.Standstill
	// Outlook describes the chain as a whole.
	Outlook = watcher.Outlook
	// Fork is an upgrade of the beacon chain.
	Fork = watcher.Fork
	// NodeSchedule is what one beacon node has scheduled from Gloas on.
	NodeSchedule = watcher.NodeSchedule
	// ForkCheck says whether the chain runs forks that this version does not know.
	ForkCheck = watcher.ForkCheck
	// SlotChange says when the length of slots changes.
	SlotChange = watcher.SlotChange
	// Finality is the finalized epoch at a time.
	Finality = watcher.Finality
	// Queue sums up the keys whose deposit waits in the beacon chain's queue.
	Queue = watcher.Queue
	// PoolQueue is one pool's part of a [Queue].
	PoolQueue = watcher.PoolQueue
	// QueuePlace is where a key's first deposit stands in that queue.
	QueuePlace = watcher.QueuePlace
	// RecipientChanges tracks changes of the pools' fee recipients.
	RecipientChanges = watcher.RecipientChanges
)

// These are the reasons for a missed duty.
const (
	WhyUnassigned = watcher.WhyUnassigned
	WhyOutage     = watcher.WhyOutage
	WhyRestore    = watcher.WhyRestore
	WhyPaused     = watcher.WhyPaused
	WhyNotSigned  = watcher.WhyNotSigned
	WhyLate       = watcher.WhyLate
	WhyStarting   = watcher.WhyStarting
	WhyChain      = watcher.WhyChain
	WhyBuilder    = watcher.WhyBuilder
)

// NamedKeys is the number of failing keys that are named by their public keys.
const NamedKeys = watcher.NamedKeys

// ForkNotice is how long in advance a fork is announced.
const ForkNotice = watcher.ForkNotice

// SettlingEpochs is how long a validator client may take to use a new key or a new fee recipient.
const SettlingEpochs = watcher.SettlingEpochs

// ErrRunning means that restored keys may still sign elsewhere. ErrActive wraps ErrRunning, and
// means that they do sign elsewhere.
var (
	ErrRunning = watcher.ErrRunning
	ErrActive  = watcher.ErrActive
)

// NewWatcher calls [watcher.New].
func NewWatcher(cfg Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64) (*Watcher, error) {
	return watcher.New(cfg, genesis, slot, slotsPerEpoch)
}

// HolderOf returns the pool and the pod that have a key now.
func HolderOf(view *fsm.View, k *fsmpb.Key) Holder { return watcher.HolderOf(view, k) }

// QuarantineEnd estimates when a key that belongs to no pod leaves its quarantine. It returns zero
// if time alone does not end that, or if the end is overdue. The clock is zero if the chain is
// unknown.
func QuarantineEnd(view *fsm.View, k *fsmpb.Key, clock Clock, now time.Time) time.Time {
	return watcher.QuarantineEnd(view, k, clock, now)
}
