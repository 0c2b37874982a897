package watcher

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/internal/results"
)

// These limit the size of a [Summary].
const (
	maxPods         = 200
	maxProposals    = 64
	maxOutages      = 16
	maxPoolsPerHour = 32
	day             = 24 * time.Hour
)

// Counts are duties as the chain recorded them. The fields are in the order of wire.DutyCounts.
type Counts struct {
	Attested int64 `json:"attested,omitempty"`
	// LostPayloads counts the proposed blocks that earned no fees, because the chain lacks their
	// payload.
	LostPayloads       int64 `json:"lostPayloads,omitempty"`
	MissedAttestations int64 `json:"missedAttestations,omitempty"`
	MissedProposals    int64 `json:"missedProposals,omitempty"`
	MissedSyncMessages int64 `json:"missedSyncMessages,omitempty"`
	// PaidElsewhere counts the blocks that paid an address other than the pool's fee recipient.
	// PaymentUnknown counts the blocks whose payment could not be determined. Proposed includes
	// both kinds.
	PaidElsewhere  int64 `json:"paidElsewhere,omitempty"`
	PaymentUnknown int64 `json:"paymentUnknown,omitempty"`
	Proposed       int64 `json:"proposed,omitempty"`
	SyncMessages   int64 `json:"syncMessages,omitempty"`
}

// Plus returns the sum.
func (c Counts) Plus(d Counts) Counts {
	c.Attested += d.Attested
	c.LostPayloads += d.LostPayloads
	c.MissedAttestations += d.MissedAttestations
	c.MissedProposals += d.MissedProposals
	c.MissedSyncMessages += d.MissedSyncMessages
	c.PaidElsewhere += d.PaidElsewhere
	c.PaymentUnknown += d.PaymentUnknown
	c.Proposed += d.Proposed
	c.SyncMessages += d.SyncMessages
	return c
}

// Holder is the pool and pod to which a key's duties are attributed. Namespace and Pod are empty
// for the keys of a shared pool, and for keys that no pod held for the whole epoch.
type Holder struct {
	Pool      string `json:"pool"`
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
}

// Group has the duties of a pod or a pool in one epoch.
type Group struct {
	Holder
	Counts

	// Failing counts the keys that missed more attestations in a row than chance explains. Misses
	// due to a pause, a restore or a cluster outage do not count. It takes three misses, or two if
	// the remote signer did not sign or if other keys of the group miss too.
	//
	// If a whole pod seems to be down, its keys count after a single miss. A pod seems down if none
	// of its keys attested, and either it has more than missedDutyThreshold misses or their most
	// frequent reason is WhyNotSigned.
	Failing int64 `json:"failing,omitempty"`
	// Missing is nil in the sum of a pool, and if no key is failing or has missed two epochs.
	Missing *Missing `json:"missing,omitempty"`
	// FailingSync counts the keys that missed most of their sync messages, apart from pauses,
	// restores and outages.
	FailingSync int64 `json:"failingSync,omitempty"`
	// FailingSyncKey is one of these keys. It is empty in the sum of a pool.
	FailingSyncKey string `json:"failingSyncKey,omitempty"`
	// Why is the most frequent reason for missed attestations.
	Why string `json:"why,omitempty"`
	// Stopped is true if a whole pool has stopped attesting. None of its keys attested in this
	// epoch, although several of them had attested earlier and were still allowed to sign, or
	// although a pod has had startEpochs epochs to attest with one of the keys.
	Stopped bool `json:"stopped,omitempty"`
	// WrongVotes is set in [Summary.Pods] once the included attestations have been wrong for too
	// long.
	WrongVotes results.VoteStreak `json:"wrongVotes,omitzero"`
}

// KeyDuties are the duties of one validator.
type KeyDuties struct {
	Counts

	// Epoch is the last epoch that was read. MissedInRow counts the consecutive missed attestations
	// up to that epoch.
	Epoch       uint64
	MissedInRow int64
	Why         string
	// NextProposal is zero if none is known.
	NextProposal time.Time
	// since is when the key was assigned to its pod, in Unix milliseconds. MissedInRow restarts
	// when that changes.
	since int64
	// unexcusedMisses counts the latest misses in a row during which a pod had the key and
	// [isExcused] was false.
	unexcusedMisses int
	// blamedInRow is like unexcusedMisses, but includes misses without a pod.
	blamedInRow int64
	// unexcusedEpochs has a bit for each of the last eight epochs with a miss of the kind that
	// unexcusedMisses counts. The lowest bit stands for Epoch.
	unexcusedEpochs uint8
	// isStartKnown is true if the epoch before the misses in a row was read.
	isStartKnown bool
	recent       RecentDuties
}

// Proposal is a block that a validator has or had to propose.
type Proposal struct {
	Holder

	Slot   uint64    `json:"slot"`
	At     time.Time `json:"at"`
	Pubkey string    `json:"pubkey"`
	Index  uint64    `json:"index"`
	// Why is the reason for a missed block or a lost payload. It is empty if that is unknown.
	Why string `json:"why,omitempty"`
	// PaidTo and OwedTo are set for a block that paid an address other than its pool's fee
	// recipient. OwedTo is empty if the pool has none, and the block paid the zero address.
	PaidTo string `json:"paidTo,omitempty"`
	OwedTo string `json:"owedTo,omitempty"`
	// PaidBy is set if a builder sent the fees to PaidTo with a transaction.
	PaidBy string `json:"paidBy,omitempty"`
}

// Hour sums up the duties of the epochs that began within one hour.
type Hour struct {
	Counts

	Start time.Time `json:"start"`
	// Epochs counts the epochs that were read, and First is the start of the first one.
	Epochs int       `json:"epochs,omitempty"`
	First  time.Time `json:"first,omitzero"`
	// Pools has the counts of the first maxPoolsPerHour pools that had duties in the hour.
	Pools map[string]PoolHour `json:"pools,omitempty"`
}

// PoolHour counts the attestations and proposals of a pool. Its JSON is short, because a summary
// can have hundreds.
type PoolHour struct {
	Done   int64 `json:"d,omitempty"`
	Missed int64 `json:"m,omitempty"`
}

func poolHourOf(n Counts) PoolHour {
	return PoolHour{
		Done:   n.Attested + n.Proposed - n.LostPayloads,
		Missed: n.MissedAttestations + n.MissedProposals + n.LostPayloads,
	}
}

func (p PoolHour) plus(q PoolHour) PoolHour {
	return PoolHour{Done: p.Done + q.Done, Missed: p.Missed + q.Missed}
}

func (h *Hour) add(pools []Group) {
	// Copy the map before changing it, because summaries that are already published share it.
	byPool := make(map[string]PoolHour, len(h.Pools))
	maps.Copy(byPool, h.Pools)
	for _, p := range pools {
		h.Counts = h.Plus(p.Counts)
		if sum, known := byPool[p.Pool]; known || len(byPool) < maxPoolsPerHour {
			byPool[p.Pool] = sum.plus(poolHourOf(p.Counts))
		}
	}
	h.Pools = byPool
	h.Epochs++
}

// Span is a period of time.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

func (s Span) overlaps(other Span) bool { return s.From.Before(other.To) && other.From.Before(s.To) }

// Summary reports the duties of the cluster's validators as the chain recorded them. Its size is
// bounded. Members of different versions exchange it.
type Summary struct {
	// At is the time of the last change.
	At time.Time `json:"at"`
	// Epoch is the last epoch that was read, or 0 if none was. Pools and Pods describe that epoch.
	Epoch uint64    `json:"epoch"`
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	Pools []Group   `json:"pools,omitempty"`
	// Pods is sorted so that the pods with the most failing keys come first.
	Pods []Group `json:"pods,omitempty"`
	// Hours, Missed, WithoutPayload and Mispaid cover a day, and have the oldest first.
	Hours          []Hour     `json:"hours,omitempty"`
	Missed         []Proposal `json:"missed,omitempty"`
	WithoutPayload []Proposal `json:"withoutPayload,omitempty"`
	Mispaid        []Proposal `json:"mispaid,omitempty"`
	Upcoming       []Proposal `json:"upcoming,omitempty"`
	// Streaks has the pools that have not recovered from a failed proposal.
	Streaks map[string]Streak `json:"streaks,omitempty"`
	// Validators counts the active validators of the whole chain.
	Validators int     `json:"validators,omitempty"`
	Outlook    Outlook `json:"outlook,omitzero"`
	// Outages has the last periods in which the cluster had no leader.
	Outages []Span `json:"outages,omitempty"`
	// Problem is why the last attempt to read duties failed although a beacon node was usable.
	Problem string `json:"problem,omitempty"`
	// Standstill is nil if the chain has recent blocks, if no beacon node is usable, or if the
	// network is public.
	Standstill *Standstill `json:"standstill,omitempty"`
}

// IsNewerThan reports whether s is more recent than other. A new leader continues the most recent
// summary.
func (s *Summary) IsNewerThan(other *Summary) bool {
	laterInEpoch := s.Epoch == other.Epoch && s.At.After(other.At)
	return s.Epoch > other.Epoch || laterInEpoch
}

// AttestationsPerPayloadVote returns how often an average validator attests for each of its votes
// on a payload, rounded up. It returns 0 before Gloas, or if s is nil.
func (s *Summary) AttestationsPerPayloadVote() uint64 {
	if s == nil || s.Outlook.PayloadVotes == 0 || s.Validators <= 0 {
		return 0
	}
	return (uint64(s.Validators) + s.Outlook.PayloadVotes - 1) / s.Outlook.PayloadVotes
}

// FailedSlots returns the slots of the listed proposals that lack their block or its payload.
func (s *Summary) FailedSlots() map[uint64]bool {
	slots := make(map[uint64]bool)
	for _, p := range slices.Concat(s.Missed, s.WithoutPayload) {
		slots[p.Slot] = true
	}
	return slots
}

func (s *Summary) addOutage(outage Span) {
	s.Outages = lastOf(slices.Concat(s.Outages, []Span{outage}), maxOutages)
}

// addToDay adds an epoch to the totals, and removes what is older than a day.
func (s *Summary) addToDay(began time.Time, pools []Group, proposals *proposalTally) {
	hour := began.Truncate(time.Hour)
	s.Hours = slices.DeleteFunc(slices.Clone(s.Hours), func(h Hour) bool { return hour.Sub(h.Start) >= day })
	if len(s.Hours) == 0 || !s.Hours[len(s.Hours)-1].Start.Equal(hour) {
		s.Hours = append(s.Hours, Hour{Start: hour, First: began})
	}
	s.Hours[len(s.Hours)-1].add(pools)
	old := func(p Proposal) bool { return hour.Sub(p.At) >= day }
	s.Missed = lastOf(slices.DeleteFunc(slices.Concat(s.Missed, proposals.missed), old), maxProposals)
	s.Mispaid = lastOf(slices.DeleteFunc(slices.Concat(s.Mispaid, proposals.mispaid), old), maxProposals)
	s.WithoutPayload = lastOf(slices.DeleteFunc(slices.Concat(s.WithoutPayload, proposals.withoutPayload), old),
		maxProposals)
}

func lastOf[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }
