package duty

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Kept is the number of epochs that are remembered.
const Kept = 64

// Clock is the time of a beacon chain.
type Clock struct {
	Genesis time.Time
	Epoch   time.Duration
}

// At returns the epoch of a time. It is -1 before genesis.
func (c Clock) At(t time.Time) int64 {
	if t.Before(c.Genesis) {
		return -1
	}
	return int64(t.Sub(c.Genesis) / c.Epoch)
}

// Start returns when an epoch begins.
func (c Clock) Start(epoch int64) time.Time { return c.Genesis.Add(time.Duration(epoch) * c.Epoch) }

// Ledger remembers what the remote signer has signed in the latest epochs. It has a row for each
// [Holder]. A nil Ledger knows nothing.
//
// Every node applies the committed signing decisions, so every node can keep a Ledger, and the data
// survives a leader change. The ledger lives in memory beside the state machine, and reads the log
// in its own goroutine (queue.go). Its clock is the timestamps in the log: an epoch ends when the
// first entry of a later epoch arrives. So a replayed log gives the same result, and a node that is
// cut off concludes nothing. At the end of each epoch, the ledger notes what is expected of each
// key (epochend.go).
//
// These invariants hold:
//
//   - A key counts as signed only if a committed decision allowed a signature. A low watermark does
//     not count as a signature.
//   - A key counts as missed only if the ledger has read all entries of the epoch, and the key's
//     duty was [Certain] both at the start and at the end of the epoch.
//   - Nothing that applies the log waits for the ledger.
type Ledger struct {
	clock Clock
	queue queue
	past  Past

	mu sync.Mutex
	// view is the state after the last entry that was read, and logTime is that entry's time.
	view    *fsm.View
	logTime time.Time
	// current is the epoch of logTime. Every ring (each [Set], and the counts of each row) holds
	// this epoch and the epochs before it.
	current int64
	// completeEpochs has the epochs of which every entry was read. No epoch before completeFrom can
	// be added to it.
	completeEpochs Set
	completeFrom   int64
	// keys is indexed by the keys' ordinals. It knows nothing of the epochs before keysFrom.
	keys     []keyRecord
	keysFrom int64
	rows     map[Holder]*row
	// nextEpochSignatures has the signatures for the epoch after current, for which the rings have
	// no room yet.
	nextEpochSignatures []signature
}

// Set is a ring with one bit for each of the latest epochs.
type Set uint64

func bit(epoch int64) Set { return 1 << ringIndex(epoch) }

func ringIndex(epoch int64) int64 { return epoch & (Kept - 1) }

func (s Set) has(epoch int64) bool { return s&bit(epoch) != 0 }

// keyRecord is what one key did in the latest epochs.
type keyRecord struct {
	// An epoch that is both missed and paused had a duty that the pause prevented.
	signed, missed, paused, proposed Set
	// nextBlock is the slot after the key's last block. It keeps a repeated decision from being
	// counted twice.
	nextBlock uint64
	// attestedAt is when its last attestation was signed, in Unix seconds.
	attestedAt int64
	// keyStatus dates from the start of the current epoch.
	keyStatus
}

// row has the counts of one [Holder] in the latest epochs, indexed by [ringIndex].
type row struct {
	counts [Kept]counts
}

// counts are the numbers of a row's keys in one epoch.
type counts struct {
	signed, missed, paused, blocks int32
	// unsure counts the keys without a signature that may have had to attest.
	unsure int32
	// keys counts the keys that the row had at the epoch's end. stopped counts how many of these
	// keys were paused, whether or not they had to attest.
	keys, stopped int32
	// attestedAt is when the epoch's last attestation was signed, in Unix seconds.
	attestedAt int64
}

// signature is an allowed attestation, or an allowed block of a slot.
type signature struct {
	ordinal uint32
	by      Holder
	epoch   int64
	isBlock bool
	slot    uint64
	at      time.Time
}

// NewLedger returns an empty ledger.
func NewLedger(clock Clock) *Ledger {
	return &Ledger{clock: clock, rows: make(map[Holder]*row)}
}

// Past returns the follower of the audit log that all readers of this ledger share. A nil Ledger
// returns a new one.
func (l *Ledger) Past() *Past {
	if l == nil {
		return new(Past)
	}
	return &l.past
}

// read adds a log entry. The argument now limits the entry's time, because a leader whose clock is
// ahead must not end epochs that can still get their votes.
func (l *Ledger) read(e entry, now time.Time) {
	var batch fsmpb.Batch
	if proto.Unmarshal(e.data, &batch) != nil || len(batch.GetCommands()) != len(e.results) {
		return // The next entry finds a gap.
	}
	at := timeOf(&batch, now)
	epoch := l.clock.At(at)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.view == nil, l.current > l.clock.At(now)+1, epoch < l.clock.At(now)-Kept:
		l.reset(e.before, epoch)
	case l.view.Meta().GetAppliedIndex() != e.before.Meta().GetAppliedIndex():
		l.skipTo(e.before, epoch)
	}
	l.advance(epoch)
	if at.After(l.logTime) {
		l.logTime = at
	}
	l.setView(e.after)
	for i, c := range batch.GetCommands() {
		if decisions, decided := e.results[i].Value.(fsm.SignatureDecisions); decided {
			l.readDecisions(c.GetDecideSignatures(), decisions)
		}
	}
}

func timeOf(batch *fsmpb.Batch, now time.Time) time.Time {
	var ms int64
	for _, c := range batch.GetCommands() {
		ms = max(ms, c.GetWallMs())
	}
	return time.UnixMilli(min(ms, now.UnixMilli()))
}

// reset forgets everything. It is called for the first entry, for entries that are too old to be
// shown, and after the clock was set back.
func (l *Ledger) reset(view *fsm.View, epoch int64) {
	l.view = view
	l.logTime = time.Time{}
	l.current = epoch
	l.completeEpochs = 0
	l.completeFrom = epoch + 1
	l.keys = nil
	l.keysFrom = 0
	l.nextEpochSignatures = nil
	clear(l.rows)
}

// skipTo continues after entries that were not read, such as those that a snapshot has replaced.
func (l *Ledger) skipTo(view *fsm.View, epoch int64) {
	if l.awaitsLateVotes(l.current - 1) {
		l.completeEpochs &^= bit(l.current - 1)
	}
	l.markIncompleteUntil(max(epoch, l.current))
	l.setView(view)
}

func (l *Ledger) markIncompleteUntil(epoch int64) {
	l.completeEpochs &^= bit(l.current)
	l.completeFrom = max(l.completeFrom, epoch+1)
}

// setView forgets the keys after a restore, because a restore can give their ordinals to other
// keys.
func (l *Ledger) setView(view *fsm.View) {
	old := l.view.Meta()
	next := view.Meta()
	restored := old.GetRestore().GetNumber() != next.GetRestore().GetNumber()
	if restored || old.GetClusterId() != next.GetClusterId() {
		l.keys = nil
		l.keysFrom = l.current + 1
		l.nextEpochSignatures = nil
		l.markIncompleteUntil(l.current)
	}
	l.view = view
}

func (l *Ledger) readDecisions(c *fsmpb.DecideSignatures, decisions fsm.SignatureDecisions) {
	for _, r := range c.GetRequests() {
		s := signature{isBlock: r.GetBlock() != nil, slot: r.GetBlock().GetSlot(), at: l.logTime}
		s.epoch = int64(max(s.slot, r.GetAttestationSlot()) / c.GetSlotsPerEpoch()) //nolint:gosec // fsm limits it
		for _, signer := range r.GetSigners() {
			for _, pubkey := range signer.GetPubkeys() {
				if decisions[0] == nil {
					l.addFor(signer.GetPod(), l.view.Key(pubkey), s)
				}
				decisions = decisions[1:]
			}
		}
	}
}

func (l *Ledger) addFor(pod *fsmpb.Pod, k *fsmpb.Key, s signature) {
	if k == nil {
		return // A restore later in the same log entry has removed the key.
	}
	s.ordinal = k.GetOrdinal()
	s.by = rowOf(l.view, k, pod)
	l.add(s)
}

// rowOf returns the row for a pod that uses a key through the remote signer.
func rowOf(view *fsm.View, k *fsmpb.Key, pod *fsmpb.Pod) Holder {
	h := Holder{Pool: view.PoolOf(k)}
	isOwn := pod != nil && pod.GetUid() == k.GetHolder().GetUid()
	if isOwn || view.PoolByID(fsm.PoolID(k)).GetSettings().GetCopies() == 0 {
		h.Namespace = pod.GetNamespace()
		h.Pod = pod.GetName()
	}
	return h
}

func (l *Ledger) add(s signature) {
	switch {
	case s.epoch < l.current-1: // No block can include it any more.
	case s.epoch > l.current+1: // This node's clock is behind.
		l.markIncompleteUntil(s.epoch)
	case s.epoch > l.current:
		l.nextEpochSignatures = append(l.nextEpochSignatures, s)
	case s.isBlock:
		l.addBlock(l.key(s.ordinal), s)
	default:
		l.addAttestation(l.key(s.ordinal), s)
	}
}

func (l *Ledger) addBlock(k *keyRecord, s signature) {
	if s.slot < k.nextBlock {
		return
	}
	k.nextBlock = s.slot + 1
	k.proposed |= bit(s.epoch)
	l.row(s.by).counts[ringIndex(s.epoch)].blocks++
}

func (l *Ledger) addAttestation(k *keyRecord, s signature) {
	if k.signed.has(s.epoch) {
		return
	}
	k.signed |= bit(s.epoch)
	k.attestedAt = s.at.Unix()
	c := &l.row(s.by).counts[ringIndex(s.epoch)]
	c.signed++
	c.attestedAt = k.attestedAt
	if s.epoch < l.current {
		k.undoCount(s.epoch)
	}
}

func (l *Ledger) key(ordinal uint32) *keyRecord {
	if lacking := int(ordinal) + 1 - len(l.keys); lacking > 0 {
		l.keys = append(l.keys, make([]keyRecord, lacking)...)
	}
	return &l.keys[ordinal]
}

func (l *Ledger) row(h Holder) *row {
	if l.rows[h] == nil {
		l.rows[h] = new(row)
	}
	return l.rows[h]
}
