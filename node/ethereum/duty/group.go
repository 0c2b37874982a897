package duty

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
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
// for the keys of a shared pool. In a [Group], they are also empty for keys that no pod held for
// the whole epoch.
type Holder struct {
	Pool      string `json:"pool"`
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
}

// HolderOf returns the pool and the pod that have a key now.
func HolderOf(view *fsm.View, k *fsmpb.Key) Holder {
	h := Holder{Pool: view.PoolOf(k)}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD {
		h.Namespace = k.GetHolder().GetNamespace()
		h.Pod = k.GetHolder().GetName()
	}
	return h
}

// Group has the duties of a pod or a pool in one epoch. Members of different versions exchange it.
type Group struct {
	Holder
	Counts

	// Failing counts the keys that missed more attestations in a row than chance explains. Misses
	// due to a pause, a restore or a cluster outage do not count. It takes three misses, or two if
	// the remote signer did not sign or if other keys of the group miss too.
	//
	// If a whole pod seems to be down, its keys count after a single miss. A pod seems down if none
	// of its keys attested, and either it has more than ChanceMisses misses or their most
	// frequent reason is WhyNotSigned.
	Failing int64 `json:"failing,omitempty"`
	// UpToDate counts the keys outside the attesting set that have done their last duty, unless
	// the whole pod seems to have stopped since. It is 0 in the sum of a pool.
	UpToDate int64 `json:"upToDate,omitempty"`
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
	// WrongVotes is set in [Totals.Pods] once the included attestations have been wrong for too
	// long.
	WrongVotes results.VoteStreak `json:"wrongVotes,omitzero"`
}

// HasWorkingKeys reports whether any key of the group has done its latest duty.
func (g Group) HasWorkingKeys() bool { return g.Attested+g.UpToDate > 0 }

// groupOf returns a holder's group, or the zero value.
func groupOf(groups []Group, h Holder) Group {
	if i := slices.IndexFunc(groups, func(g Group) bool { return g.Holder == h }); i >= 0 {
		return groups[i]
	}
	return Group{}
}

// KeyDuties are the duties of one validator.
type KeyDuties struct {
	Counts

	// Epoch is the last epoch that was read. MissedInRow counts the consecutive missed attestations
	// up to that epoch.
	Epoch       uint64
	MissedInRow int64
	Why         string
	Recent      RecentDuties
	// NextProposal is zero if none is known.
	NextProposal time.Time
	// since is when the key was assigned to its pod, in Unix milliseconds. MissedInRow restarts
	// when that changes.
	since int64
	// unexcusedMisses counts the latest misses in a row during which a pod had the key and
	// [IsExcuse] was false.
	unexcusedMisses int
	// blamedInRow is like unexcusedMisses, but includes misses without a pod.
	blamedInRow int64
	// unexcusedEpochs has a bit for each of the last eight epochs with a miss of the kind that
	// unexcusedMisses counts. The lowest bit stands for Epoch.
	unexcusedEpochs uint8
	// dutyEpoch is the last epoch in which the key had to attest.
	dutyEpoch uint64
	// isStartKnown is true if the epoch before the misses in a row was read.
	isStartKnown bool
}
