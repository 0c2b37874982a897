package watcher

import (
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// These limit the size of a [Summary].
const (
	maxPods         = 200
	maxProposals    = 64
	maxOutages      = 16
	maxPoolsPerHour = 32
	day             = 24 * time.Hour
)

// Proposal is a block that a validator has or had to propose.
type Proposal struct {
	duty.Holder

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
	duty.Counts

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

func poolHourOf(n duty.Counts) PoolHour {
	return PoolHour{
		Done:   n.Attested + n.Proposed - n.LostPayloads,
		Missed: n.MissedAttestations + n.MissedProposals + n.LostPayloads,
	}
}

func (p PoolHour) plus(q PoolHour) PoolHour {
	return PoolHour{Done: p.Done + q.Done, Missed: p.Missed + q.Missed}
}

func (h *Hour) add(pools []duty.Group) {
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

// Summary reports the duties of the cluster's validators as the chain recorded them. Its size is
// bounded. Members of different versions exchange it.
type Summary struct {
	// At is the time of the last change.
	At time.Time `json:"at"`
	// Epoch is the last epoch that was read, or 0 if none was. Pools and Pods describe that epoch.
	Epoch uint64       `json:"epoch"`
	Began time.Time    `json:"began,omitzero"`
	Ended time.Time    `json:"ended,omitzero"`
	Pools []duty.Group `json:"pools,omitempty"`
	// Pods is sorted so that the pods with the most failing keys come first.
	Pods []duty.Group `json:"pods,omitempty"`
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
	Outages []duty.Span `json:"outages,omitempty"`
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

func (s *Summary) addOutage(outage duty.Span) {
	s.Outages = lastOf(slices.Concat(s.Outages, []duty.Span{outage}), maxOutages)
}

// addToDay adds an epoch to the totals, and removes what is older than a day.
func (s *Summary) addToDay(began time.Time, pools []duty.Group, proposals *proposalTally) {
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
