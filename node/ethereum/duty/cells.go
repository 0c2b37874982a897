package duty

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// State sums up an epoch. The values are those of the API.
type State string

// These are the states of a [Cell].
const (
	Unknown State = "unknown"
	Running State = "running"
	Done    State = "done"
	Partly  State = "partly"
	Missed  State = "missed"
	Paused  State = "paused"
)

const (
	// cutOffAfter is the age of the last log entry at which this node counts as cut off from the
	// leader. A leader writes an entry every 5 seconds.
	cutOffAfter = 12 * time.Second
	// lateVotesDivisor sets how long late votes for the previous epoch are awaited: for the length
	// of an epoch divided by this number.
	lateVotesDivisor = 4
)

// Cell is what was signed in one epoch, either for one key or for a row (a pod or a shared pool).
type Cell struct {
	State State
	// Expected counts the keys that are known to have had to attest.
	Attested, Expected, Blocks int
}

// StateOf returns the state of an epoch in which some keys had to attest.
func StateOf(attested, expected int) State {
	switch {
	case expected == 0:
		return Unknown
	case attested == 0:
		return Missed
	case attested < expected:
		return Partly
	}
	return Done
}

// Row returns the cells of a pod or a shared pool, from an epoch up to the present one.
func (l *Ledger) Row(h Holder, first int64, now time.Time) []Cell {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.rows[h]
	if r == nil {
		return nil
	}
	hasKeys := r.counts[ringIndex(l.current-1)].keys > 0 || r.counts[ringIndex(l.current)].signed > 0
	return l.cells(first, now, hasKeys, func(epoch int64) counts { return r.counts[ringIndex(epoch)] })
}

// Key is like [Ledger.Row] for one key. The key k must come from view.
func (l *Ledger) Key(view *fsm.View, k *fsmpb.Key, first int64, now time.Time) []Cell {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRecordOf(k) {
		return nil
	}
	cells := l.cells(first, now, view.IsWithSigner(k), l.keys[k.GetOrdinal()].countsIn)
	for i := range cells {
		if cells[i].Attested > 0 {
			cells[i].State = Done // A key needs only one attestation per epoch.
			cells[i].Expected = 1
		}
	}
	return cells
}

// wasSigned reports whether an attestation of the key was signed for an epoch.
func (l *Ledger) wasSigned(k *fsmpb.Key, epoch int64) (signed, isKnown bool) {
	if l == nil {
		return false, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRecordOf(k) || epoch <= l.current-Kept || epoch > l.current {
		return false, false
	}
	signed = l.keys[k.GetOrdinal()].signed.has(epoch)
	return signed, signed || (l.completeEpochs.has(epoch) && epoch >= l.keysFrom && epoch < l.current)
}

// hasRecordOf is also false if a restore has changed the keys, and the ledger has not seen it yet.
func (l *Ledger) hasRecordOf(k *fsmpb.Key) bool {
	if int(k.GetOrdinal()) >= len(l.keys) {
		return false
	}
	own := l.view.Key(k.GetPubkey())
	return own != nil && own.GetOrdinal() == k.GetOrdinal()
}

// RowAttestedAt returns when the last attestation for a pod or a shared pool was signed, or the
// zero time if the ledger has seen none.
func (l *Ledger) RowAttestedAt(h Holder) time.Time {
	if l == nil {
		return time.Time{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var last int64
	if r := l.rows[h]; r != nil {
		for i := range r.counts {
			last = max(last, r.counts[i].attestedAt)
		}
	}
	return wallTime(1000 * last)
}

// KeyAttestedAt is like [Ledger.RowAttestedAt] for one key.
func (l *Ledger) KeyAttestedAt(k *fsmpb.Key) time.Time {
	if l == nil {
		return time.Time{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasRecordOf(k) {
		return time.Time{}
	}
	return wallTime(1000 * l.keys[k.GetOrdinal()].attestedAt)
}

func (k *keyRecord) countsIn(epoch int64) counts {
	c := counts{keys: 1}
	switch {
	case k.signed.has(epoch):
		c.signed = 1
	case k.paused.has(epoch) && k.missed.has(epoch):
		c.stopped, c.paused = 1, 1
	case k.paused.has(epoch):
		c.stopped = 1
	case k.missed.has(epoch):
		c.missed = 1
	}
	if k.proposed.has(epoch) {
		c.blocks = 1
	}
	return c
}

func (l *Ledger) cells(first int64, now time.Time, maySign bool, countsIn func(int64) counts) []Cell {
	present := l.clock.At(now)
	cells := make([]Cell, max(0, present+1-first))
	isLogFresh := now.Sub(l.logTime) < cutOffAfter
	for i := range cells {
		epoch := first + int64(i)
		cell := Cell{State: Unknown}
		if epoch > l.current-Kept && epoch <= l.current {
			cell = countsIn(epoch).cell(l.completeEpochs.has(epoch) && epoch < l.current)
		}
		lacksVotes := cell.State == Missed || cell.State == Partly
		isOpen := epoch >= l.current || (lacksVotes && l.awaitsLateVotes(epoch))
		if isOpen {
			cell.State = Unknown
			cell.Expected = 0
		}
		if isOpen && isLogFresh && maySign {
			cell.State = Running
		}
		cells[i] = cell
	}
	return cells
}

// awaitsLateVotes reports whether an epoch has only just ended. A signing request from its last
// slot may still be waiting for a new leader.
func (l *Ledger) awaitsLateVotes(epoch int64) bool {
	return l.logTime.Sub(l.clock.Start(epoch+1)) < l.clock.Epoch/lateVotesDivisor
}

func (c counts) cell(isComplete bool) Cell {
	cell := Cell{State: Unknown, Attested: int(c.signed), Blocks: int(c.blocks)}
	if !isComplete {
		return cell
	}
	cell.Expected = int(c.signed + c.missed + c.paused)
	cell.State = StateOf(cell.Attested, cell.Expected)
	isPaused := c.paused > 0 || (c.stopped > 0 && c.stopped == c.keys)
	switch {
	case isPaused && c.signed == 0 && c.missed == 0:
		cell.State = Paused
	case cell.State == Done && c.unsure > 0:
		cell.State = Unknown
		cell.Expected = 0
	}
	return cell
}
