package watcher

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// auditHistory reconstructs the pauses, pools and fee recipients of an earlier time, because a duty
// is evaluated minutes or hours after its slot. It is built from the audit records, so it also
// knows what happened under earlier leaders.
type auditHistory struct {
	// restore is the number of the last restore; a new restore resets the history. next is the
	// first unread audit record.
	restore, next uint64
	// completeFrom is the time before which records are missing. It is zero if none are.
	completeFrom time.Time
	// began has the start of each current pause, and ended has the finished pauses. Both are keyed
	// by the paused target's name.
	began map[string]time.Time
	ended map[string][]Span
	// recipients has the fee recipients that each pool has had, oldest first.
	recipients map[string][]recipient
	// freed has the time at which a key left a quarantine that was tied to no pod. moves has each
	// key's moves between pools. Both are keyed by the public key's bytes.
	freed map[string]time.Time
	moves map[string][]move

	grants Grants
	// recipientsOnly saves the work for keys and pauses.
	recipientsOnly bool
}

// maxSpans limits the finished pauses of one target, because each record can list a thousand keys.
// Older pauses are merged.
const maxSpans = 64

// recipient is a fee recipient of a pool, and the time when it was set. The address is in hex, and
// empty if validator clients could choose it.
type recipient struct {
	since   time.Time
	address string
}

type move struct {
	at       time.Time
	fromPool string
}

// read adds the new audit records.
func (h *auditHistory) read(view *fsm.View) {
	if restore := view.Meta().GetRestore(); h.began == nil || h.restore != restore.GetNumber() {
		*h = auditHistory{
			restore: restore.GetNumber(), began: make(map[string]time.Time), ended: make(map[string][]Span),
			recipients: make(map[string][]recipient), freed: make(map[string]time.Time), moves: make(map[string][]move),
			recipientsOnly: h.recipientsOnly,
		}
		if restore != nil {
			h.completeFrom = time.UnixMilli(restore.GetWallMs())
		}
	}
	for a := range view.Audit(h.next) {
		at := time.UnixMilli(a.GetWallMs())
		if a.GetSeq() > max(h.next, 1) && at.After(h.completeFrom) {
			h.completeFrom = at
			clear(h.recipients)
		}
		h.next = a.GetSeq() + 1
		isWanted := !h.recipientsOnly || a.GetAction() == audit.ActionPutPool
		if a.GetOutcome() != audit.OutcomeDone || !isWanted {
			continue
		}
		for one := range view.Unfold(a) {
			h.add(one, at)
		}
	}
	// A pool's address has no record if it was set before the oldest record, or by a restore.
	for pool := range view.Pools() {
		h.setRecipient(pool.GetName(),
			recipient{h.completeFrom, hex.EncodeToString(pool.GetSettings().GetFeeRecipient())})
	}
}

func (h *auditHistory) add(a *fsmpb.Audit, at time.Time) {
	object := a.GetObject()
	switch auditaction.Named(a.GetAction()) {
	case auditaction.SigningPause:
		if _, paused := h.began[object]; !paused {
			h.began[object] = at
		}
	case auditaction.SigningResume:
		// If the audit log no longer has the start of this pause, the span starts at the zero time.
		spans := h.ended[object]
		if len(spans) == maxSpans {
			spans[1].From = spans[0].From
			spans = spans[1:]
		}
		h.ended[object] = append(spans, Span{h.began[object], at})
		delete(h.began, object)
	case auditaction.PoolPut:
		pool, _ := audit.ParsePool(a.GetDetail())
		h.setRecipient(object, recipient{at, hex.EncodeToString(pool.FeeRecipient)})
	case auditaction.KeyFree:
		h.freed[pubkeyOfRecord(object)] = at
	case auditaction.KeyMove:
		moved, _ := audit.ParseMove(a.GetDetail())
		key := pubkeyOfRecord(object)
		h.moves[key] = append(h.moves[key], move{at, moved.From})
	}
}

// pubkeyOfRecord returns the bytes of the public key that is the object of an audit record.
func pubkeyOfRecord(object string) string {
	key, _ := hex.DecodeString(strings.TrimPrefix(object, "0x"))
	return string(key)
}

func (h *auditHistory) setRecipient(pool string, r recipient) {
	if list := h.recipients[pool]; len(list) == 0 || list[len(list)-1].address != r.address {
		h.recipients[pool] = append(list, r)
	}
}

// forgetBefore removes the entries that matter only before the given time.
func (h *auditHistory) forgetBefore(t time.Time) {
	for target, spans := range h.ended {
		h.ended[target] = slices.DeleteFunc(spans, func(s Span) bool { return s.To.Before(t) })
	}
	maps.DeleteFunc(h.ended, func(_ string, spans []Span) bool { return len(spans) == 0 })
	maps.DeleteFunc(h.freed, func(_ string, at time.Time) bool { return at.Before(t) })
	maps.DeleteFunc(h.moves, func(_ string, moves []move) bool { return moves[len(moves)-1].at.Before(t) })
	for pool, list := range h.recipients {
		for len(list) > 2 && list[2].since.Before(t) {
			// The last change stays, for [RecipientChanges].
			list = list[1:]
		}
		h.recipients[pool] = list
	}
}

func (h *auditHistory) wasPaused(view *fsm.View, k *fsmpb.Key, during Span) bool {
	return slices.ContainsFunc(view.TargetsOf(k.GetHolder(), k), func(t *fsmpb.PauseTarget) bool {
		if p := view.Pause(t); p != nil && p.GetWallMs() < during.To.UnixMilli() {
			return true
		}
		return len(h.ended) > 0 && slices.ContainsFunc(h.ended[fsm.TargetName(t)], during.overlaps)
	})
}

// poolAt returns the pool that a key was in at a time.
func (h *auditHistory) poolAt(view *fsm.View, k *fsmpb.Key, t time.Time) string {
	for _, m := range h.moves[string(k.GetPubkey())] {
		if m.at.After(t) {
			return m.fromPool
		}
	}
	return view.PoolOf(k)
}

// recipientAt returns the address to which a key owed its fees at a time, or nil if its validator
// client could choose.
func (h *auditHistory) recipientAt(view *fsm.View, k *fsmpb.Key, t time.Time) (owed *beaconapi.Address, known bool) {
	list := h.recipients[h.poolAt(view, k, t)]
	for _, r := range slices.Backward(list) {
		if r.since.After(t) {
			continue
		}
		owed = new(beaconapi.Address)
		if owed.UnmarshalText([]byte("0x"+r.address)) != nil {
			owed = nil
		}
		return owed, !t.Before(h.completeFrom)
	}
	// The default pool has no address, and no pool has an address before it is created.
	return nil, len(list) == 0 || h.completeFrom.IsZero()
}

// changesDuring returns the times in a period at which a key's fee recipient may have changed.
func (h *auditHistory) changesDuring(view *fsm.View, k *fsmpb.Key, s Span) (times []time.Time) {
	pools := []string{view.PoolOf(k)}
	for _, m := range h.moves[string(k.GetPubkey())] {
		pools = append(pools, m.fromPool)
		times = append(times, m.at)
	}
	for _, pool := range pools {
		for _, r := range h.recipients[pool] {
			times = append(times, r.since)
		}
	}
	return slices.DeleteFunc(times, func(t time.Time) bool { return t.Before(s.From) || t.After(s.To) })
}

// RecipientChanges tracks changes of the pools' fee recipients. The zero value is ready to use. It
// is not safe for concurrent use.
type RecipientChanges struct{ past auditHistory }

// Latest returns when each pool last changed its fee recipient, as far as the audit records show
// it.
func (r *RecipientChanges) Latest(view *fsm.View, now time.Time) map[string]time.Time {
	r.past.recipientsOnly = true
	r.past.read(view)
	r.past.forgetBefore(now)
	changes := make(map[string]time.Time)
	for pool, list := range r.past.recipients {
		if len(list) > 1 {
			changes[pool] = list[len(list)-1].since
		}
	}
	return changes
}
