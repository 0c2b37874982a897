package duty

import (
	"maps"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// keyStatus is what the state says about a key at the boundary between two epochs.
type keyStatus struct {
	// row is nil unless a pod or a shared pool has the key at the remote signer.
	row      *row
	duty     Duty
	isPaused bool
	// countedAs is the field of the row's [counts] to which the key was added for the epoch that
	// has just ended.
	countedAs counterKind
}

// counterKind names the field of [counts] to which a key without a signature was added.
type counterKind uint8

const (
	notCounted counterKind = iota
	asUnsure
	asMissed
	asPaused
)

func (c *counts) add(b counterKind, n int32) {
	switch b {
	case notCounted:
	case asUnsure:
		c.unsure += n
	case asMissed:
		c.missed += n
	case asPaused:
		c.paused += n
	}
}

// advance ends all epochs before the given one. l.view is still the state at the epoch boundary,
// because only log entries change the state.
func (l *Ledger) advance(epoch int64) {
	if epoch <= l.current {
		return
	}
	statuses := l.readKeyStatuses()
	l.current = max(l.current, epoch-Kept-1)
	for l.current < epoch {
		for i := range l.keys {
			l.keys[i].endEpoch(l.current, statuses[i])
		}
		l.beginEpoch()
	}
	maps.DeleteFunc(l.rows, func(_ Holder, r *row) bool { return *r == row{} })
}

func (l *Ledger) beginEpoch() {
	l.current++
	next := bit(l.current)
	l.completeEpochs &^= next
	if l.current >= l.completeFrom {
		l.completeEpochs |= next
	}
	for i := range l.keys {
		k := &l.keys[i]
		k.signed &^= next
		k.missed &^= next
		k.paused &^= next
		k.proposed &^= next
	}
	for _, r := range l.rows {
		r.counts[ringIndex(l.current)] = counts{}
	}
	early := l.nextEpochSignatures
	l.nextEpochSignatures = nil
	for _, s := range early {
		l.add(s)
	}
}

// endEpoch judges the key by its status at the start and at the end of an epoch.
func (k *keyRecord) endEpoch(epoch int64, end keyStatus) {
	start := k.keyStatus
	k.keyStatus = end
	isPaused := start.isPaused || end.isPaused
	verdict := notCounted
	switch {
	case k.signed.has(epoch), end.duty < Likely:
	case isPaused && start.duty >= Likely:
		verdict = asPaused
		k.missed |= bit(epoch)
	case start.duty != Certain, end.duty != Certain:
		verdict = asUnsure
	default:
		verdict = asMissed
		k.missed |= bit(epoch)
	}
	if isPaused {
		k.paused |= bit(epoch)
	}
	if verdict != notCounted && start.row != end.row {
		// The ledger does not know which of the two rows had the key in the slot in which it had to
		// attest.
		verdict = asUnsure
		if start.row != nil {
			start.row.counts[ringIndex(epoch)].unsure++
		}
	}
	if end.row == nil {
		return
	}
	c := &end.row.counts[ringIndex(epoch)]
	c.keys++
	if isPaused {
		c.stopped++
	}
	c.add(verdict, 1)
	k.countedAs = verdict
}

// undoCount corrects the epoch that has just ended, for a signature that came late.
func (k *keyRecord) undoCount(epoch int64) {
	k.missed &^= bit(epoch)
	if k.row != nil {
		k.row.counts[ringIndex(epoch)].add(k.countedAs, -1)
	}
}

// readKeyStatuses returns the status of each element of l.keys.
func (l *Ledger) readKeyStatuses() []keyStatus {
	statuses := make([]keyStatus, 0, len(l.keys))
	places := make(map[placeID]keyPlace)
	for k := range l.view.Keys(nil) {
		id := placeID{
			pool: fsm.PoolID(k), state: k.GetState(),
			namespace: k.GetHolder().GetNamespace(), pod: k.GetHolder().GetName(),
		}
		p, known := places[id]
		if !known {
			p = l.placeOf(k)
			places[id] = p
		}
		if p.isOutside {
			continue
		}
		l.key(k.GetOrdinal())
		statuses = append(statuses, make([]keyStatus, len(l.keys)-len(statuses))...)
		expected := Expect(situationOf(l.view, k, l.view.SigningHistory(k.GetPubkey())))
		statuses[k.GetOrdinal()] = keyStatus{row: p.row, duty: expected.Duty, isPaused: p.isPaused || k.GetPaused()}
	}
	return append(statuses, make([]keyStatus, len(l.keys)-len(statuses))...)
}

// placeID is equal for keys that have the same [keyPlace].
type placeID struct {
	pool           uint32
	state          fsmpb.KeyState
	namespace, pod string
}

type keyPlace struct {
	row      *row
	isPaused bool
	// isOutside means that the key can sign without the cluster, or is retired.
	isOutside bool
}

func (l *Ledger) placeOf(k *fsmpb.Key) keyPlace {
	pod := k.GetHolder()
	hasKeystore := pod != nil && !l.view.Allocation(pod.GetNamespace(), pod.GetName()).GetRemote()
	switch {
	case hasKeystore, k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED:
		return keyPlace{isOutside: true}
	case pod == nil && k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED:
		return keyPlace{}
	}
	h := rowOf(l.view, k, pod)
	isPaused := l.view.FirstPause(fsm.TargetsOfPod(pod, h.Pool)) != nil
	if h.Pod == "" {
		isPaused = isPaused || pauseOfPool(l.view, fsm.PoolID(k)) != nil
	}
	return keyPlace{row: l.row(h), isPaused: isPaused}
}
