package duty

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// MaxBacklog is how many epochs after its end an epoch can still be reviewed. That is one day on
	// mainnet.
	MaxBacklog = 225
	// pastEpochs is how long [Past] remembers an event.
	pastEpochs = MaxBacklog + SettlingEpochs + 2
	// maxSpans limits the finished pauses of one target, because each record can list a thousand
	// keys. Older pauses are merged.
	maxSpans = 64
)

// Span is a period of time.
type Span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

func (s Span) overlaps(other Span) bool { return s.From.Before(other.To) && other.From.Before(s.To) }

// Past follows the audit log, and remembers grants, pauses, moves and fee recipients. The state has
// only the present ones, but a duty is reviewed minutes or hours after its slot. The zero value is
// ready, and it is safe for concurrent use.
type Past struct {
	mu sync.RWMutex
	memories
}

// memories are lost with a restore, which replaces the audit log and the keys' ordinals.
type memories struct {
	cluster string
	// restore is the number of the last restore, and next is the first unread audit record.
	restore, next uint64
	// completeFrom is the time before which records are missing. It is zero if none are.
	completeFrom time.Time
	forgotBefore time.Time
	// grants is keyed by the pod's full name.
	grants map[string]grant
	// began has the start of each current pause, and ended has the finished pauses. Both are keyed
	// by the paused target's name.
	began map[string]time.Time
	ended map[string][]Span
	// recipients has the fee recipients that each pool has had, oldest first.
	recipients map[string][]recipient
	// freed has the Unix milliseconds at which a key left a quarantine that was tied to no pod.
	// moves has each key's moves between pools. Both are indexed by the key's ordinal.
	freed []int64
	moves map[uint32][]move
}

// grant has the times, in Unix milliseconds, at which a pod last got keys and lost a retired key.
type grant struct{ granted, dropped int64 }

// recipient is a fee recipient of a pool, and the time when it was set. The address is empty if
// validator clients could choose it.
type recipient struct {
	since   time.Time
	address string
}

type move struct {
	at       time.Time
	fromPool string
}

// Follow reads the new audit records of the view. The argument epoch is the length of an epoch, or
// 0 if that is unknown.
func (p *Past) Follow(view *fsm.View, now time.Time, epoch time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	cluster, restore := view.Meta().GetClusterId(), view.Meta().GetRestore()
	if p.began == nil || p.cluster != cluster || p.restore != restore.GetNumber() {
		p.memories = memories{
			cluster: cluster, restore: restore.GetNumber(), completeFrom: wallTime(restore.GetWallMs()),
			grants: make(map[string]grant), began: make(map[string]time.Time), ended: make(map[string][]Span),
			recipients: make(map[string][]recipient), moves: make(map[uint32][]move),
		}
	}
	// Callers pass views of different ages. An older one has nothing to add.
	if view.AuditHead().Seq < p.next {
		return
	}
	oldest := now.Add(-pastEpochs * epoch)
	p.read(view, oldest)
	if oldest.Sub(p.forgotBefore).Abs() >= max(epoch, time.Minute) {
		p.forgetBefore(view, oldest)
	}
}

func (m *memories) read(view *fsm.View, oldest time.Time) {
	for a := range view.Audit(m.next) {
		at := wallTime(a.GetWallMs())
		if a.GetSeq() > max(m.next, 1) && at.After(m.completeFrom) {
			m.completeFrom = at
			clear(m.recipients)
		}
		m.next = a.GetSeq() + 1
		if a.GetOutcome() == audit.OutcomeDone {
			m.add(view, a, at.Before(oldest))
		}
	}
	// A pool's address has no record if it was set before the oldest record, or by a restore.
	for pool := range view.Pools() {
		m.setRecipient(pool.GetName(), recipient{m.completeFrom, string(pool.GetSettings().GetFeeRecipient())})
	}
}

func (m *memories) add(view *fsm.View, a *fsmpb.Audit, isOld bool) {
	at := wallTime(a.GetWallMs())
	switch action := auditaction.Named(a.GetAction()); action {
	case auditaction.AllocationGrant, auditaction.AllocationWake:
		m.grants[a.GetObject()] = grant{granted: a.GetWallMs()}
	case auditaction.AllocationDrop:
		m.grants[a.GetObject()] = grant{m.grants[a.GetObject()].granted, a.GetWallMs()}
	case auditaction.PoolPut:
		pool, _ := audit.ParsePool(a.GetDetail())
		m.setRecipient(a.GetObject(), recipient{at, string(pool.FeeRecipient)})
	case auditaction.SigningPause, auditaction.SigningResume:
		for one := range view.Unfold(a) {
			m.addPause(one.GetObject(), at, action == auditaction.SigningResume)
		}
	case auditaction.KeyFree, auditaction.KeyMove:
		for one := range view.Unfold(a) {
			if isOld {
				break
			}
			m.addKeyEvent(view, one, action == auditaction.KeyMove)
		}
	}
}

func (m *memories) addPause(target string, at time.Time, ends bool) {
	began, isPaused := m.began[target]
	if !ends {
		if !isPaused {
			m.began[target] = at
		}
		return
	}
	spans := m.ended[target]
	if len(spans) == maxSpans {
		spans[1].From = spans[0].From
		spans = spans[1:]
	}
	// If the audit log no longer has the start of this pause, the span starts at the zero time.
	m.ended[target] = append(spans, Span{began, at})
	delete(m.began, target)
}

func (m *memories) addKeyEvent(view *fsm.View, a *fsmpb.Audit, isMove bool) {
	pubkey, _ := hex.DecodeString(strings.TrimPrefix(a.GetObject(), "0x"))
	k := view.Key(pubkey)
	switch ordinal := k.GetOrdinal(); {
	case k == nil:
	case isMove:
		moved, _ := audit.ParseMove(a.GetDetail())
		m.moves[ordinal] = append(m.moves[ordinal], move{wallTime(a.GetWallMs()), moved.From})
	default:
		m.freed = append(m.freed, make([]int64, max(0, int(ordinal)+1-len(m.freed)))...)
		m.freed[ordinal] = a.GetWallMs()
	}
}

func (m *memories) setRecipient(pool string, r recipient) {
	if list := m.recipients[pool]; len(list) == 0 || list[len(list)-1].address != r.address {
		m.recipients[pool] = append(list, r)
	}
}

// forgetBefore removes the entries that matter only before the given time.
func (m *memories) forgetBefore(view *fsm.View, t time.Time) {
	m.forgotBefore = t
	maps.DeleteFunc(m.grants, func(pod string, _ grant) bool {
		namespace, name, _ := strings.Cut(pod, "/")
		return view.Allocation(namespace, name) == nil
	})
	maps.DeleteFunc(m.ended, func(_ string, spans []Span) bool { return spans[len(spans)-1].To.Before(t) })
	maps.DeleteFunc(m.moves, func(_ uint32, moves []move) bool { return moves[len(moves)-1].at.Before(t) })
	for pool, list := range m.recipients {
		for len(list) > 2 && list[2].since.Before(t) {
			list = list[1:] // The last change stays, for [Past.RecipientChanges].
		}
		m.recipients[pool] = list
	}
}

// grantedAt returns when a pod last got keys, or the zero time if that was before the oldest audit
// record. The allocation's own time cannot tell, because retiring one key resets it, although the
// pod goes on with the others.
func (p *Past) grantedAt(a *fsmpb.Allocation) time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if known := p.grants[a.GetPod().FullName()]; known.dropped == a.GetSinceWallMs() {
		return wallTime(known.granted)
	}
	return wallTime(a.GetSinceWallMs())
}

// pausedUntil returns the end of the targets' last pause that overlaps a period, or the zero time.
// A pause that has not ended lasts until the end of the period.
func (p *Past) pausedUntil(view *fsm.View, during Span, targets ...*fsmpb.PauseTarget) (end time.Time) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, t := range targets {
		if pause := view.Pause(t); pause != nil && pause.GetWallMs() < during.To.UnixMilli() {
			return during.To
		}
		if len(p.ended) == 0 {
			continue
		}
		for _, s := range p.ended[fsm.TargetName(t)] {
			if s.overlaps(during) {
				end = LaterOf(end, s.To)
			}
		}
	}
	return end
}

// freedAt returns when a key last left a quarantine that was tied to no pod, or the zero time.
func (p *Past) freedAt(k *fsmpb.Key) time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if int(k.GetOrdinal()) >= len(p.freed) {
		return time.Time{}
	}
	return wallTime(p.freed[k.GetOrdinal()])
}

// poolAt returns the pool that a key was in at a time.
func (p *Past) poolAt(view *fsm.View, k *fsmpb.Key, t time.Time) string {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, m := range p.moves[k.GetOrdinal()] {
		if m.at.After(t) {
			return m.fromPool
		}
	}
	return view.PoolOf(k)
}

// arrivedDuring reports whether a key changed its pool in a period, or has left a quarantine since
// the period began.
func (p *Past) arrivedDuring(view *fsm.View, k *fsmpb.Key, s Span) bool {
	return p.poolAt(view, k, s.From) != p.poolAt(view, k, s.To) || p.freedAt(k).After(s.From)
}

// recipientAt returns the address to which a pool owed its fees at a time, or "" if validator
// clients could choose.
func (p *Past) recipientAt(pool string, t time.Time) (address string, known bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	list := p.recipients[pool]
	for _, r := range slices.Backward(list) {
		if !r.since.After(t) {
			return r.address, !t.Before(p.completeFrom)
		}
	}
	// The default pool has no address, and no pool has an address before it is created.
	return "", len(list) == 0 || p.completeFrom.IsZero()
}

// changesDuring returns the times in a period at which a key's fee recipient may have changed.
func (p *Past) changesDuring(view *fsm.View, k *fsmpb.Key, s Span) (times []time.Time) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	pools := []string{view.PoolOf(k)}
	for _, m := range p.moves[k.GetOrdinal()] {
		pools = append(pools, m.fromPool)
		times = append(times, m.at)
	}
	for _, pool := range pools {
		for _, r := range p.recipients[pool] {
			times = append(times, r.since)
		}
	}
	return slices.DeleteFunc(times, func(t time.Time) bool { return t.Before(s.From) || t.After(s.To) })
}

// RecipientChanges returns when each pool last changed its fee recipient, as far as the audit
// records show it.
func (p *Past) RecipientChanges() map[string]time.Time {
	p.mu.RLock()
	defer p.mu.RUnlock()
	changes := make(map[string]time.Time)
	for pool, list := range p.recipients {
		if len(list) > 1 {
			changes[pool] = list[len(list)-1].since
		}
	}
	return changes
}

// wallTime converts Unix milliseconds. It returns the zero time for 0.
func wallTime(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// LaterOf returns the later of two times.
func LaterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
