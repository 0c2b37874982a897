package watcher

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// These are the reasons for a missed duty. No reason is known for a pod that signs with its own
// keystores.
const (
	WhyUnassigned = "unassigned"
	WhyOutage     = "outage"
	WhyRestore    = "restore"
	WhyPaused     = "paused"
	WhyNotSigned  = "not-signed"
	WhyLate       = "late"
	// WhyStarting means that the key had just left its quarantine or changed its pool.
	WhyStarting = "starting"
	// WhyChain means that the chain lacks the votes of all other validators too.
	WhyChain = "chain"
	// WhyBuilder means that a builder did not deliver the payload in which it had promised to pay.
	WhyBuilder = "builder"
)

// isExcused reports whether the cluster or the chain kept the key from its duty, so that its pod is
// not at fault.
func isExcused(why string) bool {
	return slices.Contains([]string{WhyOutage, WhyRestore, WhyPaused, WhyStarting, WhyChain}, why)
}

// SettlingEpochs is how long a validator client may take to use a new key or a new fee recipient.
// Clients fetch their duties and tell their beacon node the fee recipient once per epoch, for the
// epoch that follows.
const SettlingEpochs = 2

// minOutage is the shortest gap between Raft log entries that counts as an outage. Shorter gaps are
// harmless: a working leader writes an entry every 5 seconds, and a signing request survives a
// leader change.
const minOutage = 8 * time.Second

// dutyContext has the data that explains a missed duty: the pauses, outages and restore at the time
// of the duty's slot. That slot can be hours ago.
type dutyContext struct {
	view    *fsm.View
	clock   beaconapi.Clock
	past    *auditHistory
	outages []Span
	// voteless is the set of slots for which the chain has no vote at all, although validators
	// other than ours had to vote.
	voteless map[uint64]bool
	// unsigned is the set of validators for which no attestation was signed in the epoch. It is nil
	// if that was not recorded.
	unsigned map[uint64]bool
}

// excuse returns what kept the key from its duty in a slot through no fault of its pod, or "".
func (c *dutyContext) excuse(k *fsmpb.Key, slot uint64) string {
	during := Span{c.clock.TimeOf(slot), c.clock.TimeOf(slot + 1)}
	withSigner := c.view.IsWithSigner(k)
	switch {
	case !c.hasKeystore(k) && c.restoreSpan().overlaps(during):
		return WhyRestore
	case withSigner && slices.ContainsFunc(c.outages, during.overlaps):
		return WhyOutage
	case withSigner && c.past.wasPaused(c.view, k, during):
		return WhyPaused
	case c.voteless[slot]:
		return WhyChain
	case c.wasStarting(k, during.From):
		return WhyStarting
	}
	return ""
}

// hasKeystore reports whether the key's pod signs without the cluster.
func (c *dutyContext) hasKeystore(k *fsmpb.Key) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && !c.view.IsWithSigner(k)
}

func (c *dutyContext) settlingTime() time.Duration { return SettlingEpochs * c.clock.Epoch() }

func (c *dutyContext) wasStarting(k *fsmpb.Key, at time.Time) bool {
	settled := at.Add(-c.settlingTime())
	justMoved := c.past.poolAt(c.view, k, settled) != c.past.poolAt(c.view, k, at)
	return justMoved || c.past.freed[string(k.GetPubkey())].After(settled)
}

// movedSince reports whether the key has changed its pool after a slot. If so, it is unknown which
// pod had to serve the key in that slot.
func (c *dutyContext) movedSince(k *fsmpb.Key, slot uint64) bool {
	return c.past.poolAt(c.view, k, c.clock.TimeOf(slot)) != c.view.PoolOf(k)
}

// wasInImportQuarantine reports whether, in the given slot, the key was still in the quarantine
// that follows its import. The cluster is not responsible for the key's duties in such a slot.
func (c *dutyContext) wasInImportQuarantine(k *fsmpb.Key, slot uint64) bool {
	if !fsm.IsFromOutside(k) {
		return false
	}
	restoredAt := c.view.Meta().GetRestore().GetConfirmedWallMs()
	importedSinceRestore := k.GetProvenWallMs() > restoredAt
	return importedSinceRestore && c.past.freed[string(k.GetPubkey())].After(c.clock.TimeOf(slot))
}

// votelessSlots returns the slots that have no votes at all, although validators other than the
// given keys had to vote too.
func (v *epochVotes) votelessSlots(ours map[uint64]*fsmpb.Key) map[uint64]bool {
	voted := make(map[uint64]bool)
	for id, members := range v.committees.Members {
		if slices.ContainsFunc(members, func(index uint32) bool { return v.included.Has(uint64(index)) }) {
			voted[id.Slot] = true
		}
	}
	others := make(map[uint64]int)
	for id, members := range v.committees.Members {
		if voted[id.Slot] {
			continue
		}
		for _, index := range members {
			if ours[uint64(index)] == nil {
				others[id.Slot]++
			}
		}
	}
	wholeEpoch := len(voted) == 0 && len(others) > 0
	voteless := make(map[uint64]bool)
	for id := range v.committees.Members {
		voteless[id.Slot] = wholeEpoch || others[id.Slot] > missedDutyThreshold
	}
	return voteless
}

// restoreSpan returns the period in which the last restore prevented signing. The period includes
// the whole epoch after the one in which the restore was confirmed, because the low watermarks
// block signing until then.
func (c *dutyContext) restoreSpan() Span {
	r := c.view.Meta().GetRestore()
	if r == nil {
		return Span{}
	}
	from := time.UnixMilli(r.GetWallMs())
	if r.GetOpen() {
		return Span{from, forever}
	}
	confirmed := (c.clock.SlotAt(time.UnixMilli(r.GetConfirmedWallMs())) + clockMargin) / c.clock.PerEpoch
	return Span{from, c.clock.StartOf(confirmed + 2)}
}

var forever = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// whyMissed returns the reason why the chain lacks the key's attestation of a slot.
func (c *dutyContext) whyMissed(k *fsmpb.Key, slot uint64) string {
	epoch := slot / c.clock.PerEpoch
	last := c.view.SigningHistory(k.GetPubkey()).GetAttestation()
	signedLast := last.GetTarget() == epoch && len(last.GetSigningRoot()) > 0
	switch excuse := c.excuse(k, slot); {
	case excuse != "":
		return excuse
	case c.hasKeystore(k):
		return ""
	case !c.view.IsWithSigner(k):
		return WhyUnassigned
	case signedLast, c.unsigned != nil && !c.unsigned[k.GetValidatorIndex()]:
		return WhyLate
	case c.unsigned != nil, last.GetTarget() <= epoch:
		return WhyNotSigned
	}
	return ""
}

// whyNoBlock returns the reason why the chain lacks the key's block of a slot.
func (c *dutyContext) whyNoBlock(k *fsmpb.Key, slot uint64) string {
	last := c.view.SigningHistory(k.GetPubkey()).GetBlock()
	allocation := c.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	changedHolder := max(k.GetProvenWallMs(), allocation.GetSinceWallMs()) > c.clock.TimeOf(slot).UnixMilli()
	switch excuse := c.excuse(k, slot); {
	case excuse != "":
		return excuse
	case last.GetSlot() == slot && len(last.GetSigningRoot()) > 0:
		return WhyLate
	case changedHolder, c.movedSince(k, slot), c.hasKeystore(k):
		return ""
	case !c.view.IsWithSigner(k):
		return WhyUnassigned
	case last.GetSlot() < slot:
		return WhyNotSigned
	}
	return "" // The signing history has only the last block.
}

// notedEpochs is the number of epochs for which [unsignedNotes] are kept.
const notedEpochs = 32

// unsignedNotes says for which validators the remote signer had signed no attestation when an epoch
// ended. That cannot be found out later, because a signing history has only the last attestation.
type unsignedNotes struct {
	mu      sync.Mutex
	byEpoch map[uint64][]uint64
}

// note records the validators for which no attestation was signed in the epoch. It must run right
// after the epoch ends.
func (n *unsignedNotes) note(view *fsm.View, epoch uint64) {
	unsigned := []uint64{}
	for k := range view.Keys(nil) {
		last := view.SigningHistory(k.GetPubkey()).GetAttestation()
		if hasValidator(k) && (last.GetTarget() < epoch || len(last.GetSigningRoot()) == 0) {
			unsigned = append(unsigned, k.GetValidatorIndex())
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byEpoch == nil {
		n.byEpoch = make(map[uint64][]uint64)
	}
	n.byEpoch[epoch] = unsigned
	maps.DeleteFunc(n.byEpoch, func(e uint64, _ []uint64) bool { return e+notedEpochs <= epoch })
}

// take removes the note of an epoch and returns it, or nil if there is none.
func (n *unsignedNotes) take(epoch uint64) map[uint64]bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	list, noted := n.byEpoch[epoch]
	if !noted {
		return nil
	}
	delete(n.byEpoch, epoch)
	unsigned := make(map[uint64]bool, len(list))
	for _, index := range list {
		unsigned[index] = true
	}
	return unsigned
}
