package beacon

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These are the reasons for a missed attestation. No reason is known for a pod that signs with its own keystores.
const (
	WhyUnassigned = "unassigned"
	WhyOutage     = "outage"
	WhyRestore    = "restore"
	WhyPaused     = "paused"
	WhyNotSigned  = "not-signed"
	WhyLate       = "late"
)

// isExcused reports whether the cluster itself kept the key from signing, so that its pod is not at fault.
func isExcused(why string) bool { return why == WhyOutage || why == WhyRestore || why == WhyPaused }

// minOutage is the shortest gap between Raft log entries that counts as an outage. Shorter gaps are harmless: a working leader
// writes an entry every 5 seconds, and a signing request survives a leader change.
const minOutage = 8 * time.Second

// circumstances has the data that explains a missed duty: the pauses, outages and restore at the time of the duty's slot. That
// slot can be hours ago.
type circumstances struct {
	view    *fsm.View
	clock   slotClock
	pauses  *pauseHistory
	outages []Span
	// unsigned is the set of validators for which no attestation was signed in the epoch. It is nil if that was not recorded.
	unsigned map[uint64]bool
}

// excuse returns what kept the cluster from signing with the key in a slot, or "".
func (c *circumstances) excuse(k *fsmpb.Key, slot uint64) string {
	during := Span{c.clock.timeOf(slot), c.clock.timeOf(slot + 1)}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && !c.view.IsWithSigner(k) {
		return "" // A keystore signs without the cluster.
	}
	switch {
	case c.restoreSpan().overlaps(during):
		return WhyRestore
	case !c.view.IsWithSigner(k):
		return ""
	case slices.ContainsFunc(c.outages, during.overlaps):
		return WhyOutage
	case c.pauses.wasPaused(c.view, k, during):
		return WhyPaused
	}
	return ""
}

// restoreSpan returns the period in which the last restore prevented signing. The period includes the whole epoch after the one
// in which the restore was confirmed, because the low watermarks block signing until then.
func (c *circumstances) restoreSpan() Span {
	r := c.view.Meta().GetRestore()
	if r == nil {
		return Span{}
	}
	from := time.UnixMilli(r.GetWallMs())
	if r.GetOpen() {
		return Span{from, forever}
	}
	return Span{from, c.clock.startOf(c.clock.epochAt(time.UnixMilli(r.GetConfirmedWallMs())) + 2)}
}

var forever = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// whyMissed returns the reason why the chain lacks the key's attestation of a slot.
func (c *circumstances) whyMissed(k *fsmpb.Key, slot uint64) string {
	epoch := slot / c.clock.perEpoch
	last := c.view.SigningHistory(k.GetPubkey()).GetAttestation()
	signedLast := last.GetTarget() == epoch && len(last.GetSigningRoot()) > 0
	switch excuse := c.excuse(k, slot); {
	case excuse != "":
		return excuse
	case k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && !c.view.IsWithSigner(k):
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

// pauseHistory has the pauses that have ended. It takes them from the audit records, so it also knows those of earlier leaders.
type pauseHistory struct {
	// restore is the number of the last restore; a new restore resets the history. next is the first unread audit record.
	restore, next uint64
	// began has the start of each current pause, and ended has the finished pauses. Both are keyed by the paused target's name.
	began map[string]time.Time
	ended map[string][]Span
}

// read adds the new audit records, and forgets the pauses that ended before the given time.
func (h *pauseHistory) read(view *fsm.View, since time.Time) {
	if restore := view.Meta().GetRestore().GetNumber(); h.began == nil || h.restore != restore {
		*h = pauseHistory{restore: restore, began: make(map[string]time.Time), ended: make(map[string][]Span)}
	}
	for a := range view.Audit(h.next) {
		h.next = a.GetSeq() + 1
		target := a.GetObject()
		_, paused := h.began[target]
		switch {
		case a.GetOutcome() != audit.OutcomeDone:
		case a.GetAction() == "signing.pause" && !paused:
			h.began[target] = time.UnixMilli(a.GetWallMs())
		case a.GetAction() == "signing.resume":
			// If the audit log no longer has the start of this pause, h.began has no entry, and the span starts at the zero
			// time.
			h.ended[target] = append(h.ended[target], Span{h.began[target], time.UnixMilli(a.GetWallMs())})
			delete(h.began, target)
		}
	}
	for target, spans := range h.ended {
		h.ended[target] = slices.DeleteFunc(spans, func(s Span) bool { return s.To.Before(since) })
	}
	maps.DeleteFunc(h.ended, func(_ string, spans []Span) bool { return len(spans) == 0 })
}

func (h *pauseHistory) wasPaused(view *fsm.View, k *fsmpb.Key, during Span) bool {
	return slices.ContainsFunc(view.TargetsOf(k.GetHolder(), k), func(t *fsmpb.PauseTarget) bool {
		if p := view.Pause(t); p != nil && p.GetWallMs() < during.To.UnixMilli() {
			return true
		}
		return len(h.ended) > 0 && slices.ContainsFunc(h.ended[fsm.TargetName(t)], during.overlaps)
	})
}

// notedEpochs is the number of epochs for which [unsignedNotes] are kept.
const notedEpochs = 32

// unsignedNotes says for which validators the remote signer had signed no attestation when an epoch ended. That cannot be found
// out later, because a signing history has only the last attestation.
type unsignedNotes struct {
	mu      sync.Mutex
	byEpoch map[uint64][]uint64
}

// note records the validators for which no attestation was signed in the epoch. It must run right after the epoch ends.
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
