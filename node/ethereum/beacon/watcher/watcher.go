// Package watcher reads the duties of the cluster's validators from blocks, and detects slashings
// and keys that also run outside the cluster. It runs on the leader. [Watcher] says which file does
// what.
package watcher

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/internal/results"
	"github.com/keysteward/keysteward/node/sleep"
)

// Watcher is a controller that follows the blocks of the canonical chain, and finds in them what
// the cluster's validators did. It keeps duties in memory. It replicates only slashings, and
// findings about keys that may run outside the cluster.
//
// Once in each slot it extends its cache of recent blocks ([chainWindow]) to the chain's head. Then
// it runs the tasks that are due:
//
//   - With each block, it records slashings (slashings.go), and the Izar fork (izar.go).
//   - With the first block of an epoch, it reads the epoch's committees and proposers. It evaluates
//     the epoch before the last, whose attestations can no longer be included (backlog.go,
//     duties.go, results.go), and checks the keys in quarantine (quarantine.go).
//   - With the second slot of an epoch, it checks the keys' activity if a restore awaits
//     confirmation (restore.go).
//
// In parallel, it reads the [Outlook] once per epoch: the forks, the finality and the queue of
// deposits (outlook.go).
//
// A task that fails is repeated in the next slot. A failed request never counts as evidence that a
// key is inactive.
type Watcher struct {
	// The outlook has its own failover, so that its failures do not change the beacon node from
	// which blocks are read.
	nodes, outlookNodes *beaconapi.Nodes
	clock               beaconapi.Clock
	log                 *slog.Logger
	metrics             *dutyMetrics
	summary             atomic.Pointer[Summary]
	// updating serializes the changes of summary.
	updating       sync.Mutex
	queuePositions atomic.Pointer[queuePositions]
	// keys has the duties by validator index. Both keys and sinceRestore are nil while this node is
	// not the leader.
	keys         atomic.Pointer[map[uint64]duty.KeyDuties]
	sinceRestore atomic.Pointer[restoreEvidence]
	// ledger is nil unless [Watcher.AddTo] was called.
	ledger *duty.Ledger
	past   *duty.Past
	// outlookTried is true once this node has tried to read the outlook.
	outlookTried atomic.Bool
	// record is set by [Watcher.SendResultsTo], and may be nil.
	record func(*results.Epoch)

	sessionState
}

// sessionState is the watcher's working state, which is reset for each leadership session.
type sessionState struct {
	chain *chainWindow
	// verifiedNode is the beacon node that has passed [beaconapi.Client.CheckNode] in the epoch
	// verifiedEpoch.
	verifiedNode  *beaconapi.Client
	verifiedEpoch uint64
	// lastHead is the slot of the head that a beacon node reported last.
	lastHead uint64
	// ownKeys has the keys by validator index, as they were in the epoch ownKeysEpoch.
	ownKeys      map[uint64]*fsmpb.Key
	ownKeysEpoch uint64
	// next is the oldest epoch whose duties have not been evaluated yet. attempts counts
	// consecutive failures to read an epoch. Only a success resets it; skipping an epoch does not.
	next     uint64
	attempts int
	// countedEpoch is the last epoch that was added to the summary's totals, by this leader or an
	// earlier one.
	countedEpoch uint64
	// checkedEpoch is the epoch of the last quarantine check. cachedEpoch is the epoch in which the
	// proposers were last read.
	checkedEpoch, cachedEpoch uint64
	// lastInactiveEpoch holds the last epoch in which a quarantined key was seen inactive on the
	// chain. It covers the keys whose quarantine cannot end until they have been inactive for two
	// epochs in a row.
	lastInactiveEpoch map[proofID]uint64
	// slashed has the keys whose slashing is in a block, but not yet in the state.
	slashed []*fsmpb.Key
	// wrongVotes has the pods and pools whose latest votes were mostly wrong.
	wrongVotes map[duty.Holder]results.VoteStreak
}

// New returns a Watcher for a chain with the given genesis time and slot timing. An error either
// wraps ErrConfig or comes from registering the metrics.
func New(cfg beaconapi.Config, genesis time.Time, slot time.Duration, slotsPerEpoch uint64) (*Watcher, error) {
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	w := &Watcher{
		nodes: n,
		clock: beaconapi.Clock{Genesis: genesis, Slot: slot, PerEpoch: slotsPerEpoch},
		log:   n.Config.Logger,
		past:  new(duty.Past),
	}
	w.outlookNodes = &beaconapi.Nodes{Config: n.Config, Clients: n.Clients}
	w.metrics, err = newDutyMetrics(n.Config.Metrics)
	return w, err
}

// AddTo makes the watcher use the node's record of duties, which knows what was signed. It must not
// be called while [Watcher.Run] runs.
func (w *Watcher) AddTo(ledger *duty.Ledger) { w.ledger, w.past = ledger, ledger.Past() }

// minOutage is the shortest gap between Raft log entries that counts as an outage. Shorter gaps are
// harmless: a working leader writes an entry every 5 seconds, and a signing request survives a
// leader change.
const minOutage = 8 * time.Second

// Run follows the chain until ctx ends, and then returns nil. The argument earlier is a previous
// leader's summary of duties, which Run continues. It may be nil. The argument withoutLeader is the
// period without a leader that preceded this leadership session, or zero if that is unknown.
func (w *Watcher) Run(ctx context.Context, s keystate.Session, earlier *Summary, withoutLeader duty.Span) error {
	w.begin(earlier, withoutLeader, time.Now())
	defer w.end()
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { w.watchOutlook(ctx, s) })
	for {
		w.step(ctx, s, time.Now())
		// Sleep until the next midpoint of a slot. By then, the slot's block has almost always
		// arrived.
		half := w.clock.Slot / 2
		next := w.clock.TimeOf(w.clock.SlotAt(time.Now().Add(half))).Add(half)
		// Before genesis, that midpoint is far away, and the beacon nodes are still checked once
		// per slot.
		if sleep.For(ctx, min(time.Until(next), w.clock.Slot)) != nil {
			return nil
		}
	}
}

func (w *Watcher) begin(earlier *Summary, withoutLeader duty.Span, now time.Time) {
	w.sessionState = sessionState{chain: newChainWindow(w.clock.PerEpoch)}
	if own := w.Summary(); earlier != nil && (own == nil || earlier.IsNewerThan(own)) {
		w.summary.Store(earlier)
	}
	stopped := now
	if withoutLeader.To.Sub(withoutLeader.From) >= minOutage {
		stopped = withoutLeader.From
		w.update(func(s *Summary) { s.addOutage(withoutLeader) })
	}
	// A key counts as failing only after several misses in a row. So start by repeating the last
	// epoch that was evaluated or, without a summary, enough epochs to find a dead key again.
	const readBack = inclusionEpochs + duty.ChanceEpochs
	w.next = max(w.clock.EpochAt(stopped), readBack) - readBack
	if s := w.Summary(); s != nil && s.Epoch > 0 {
		w.countedEpoch = s.Epoch
		w.next = s.Epoch
	}
}

func (w *Watcher) end() {
	w.sessionState = sessionState{}
	w.keys.Store(nil)
	w.queuePositions.Store(nil)
	w.sinceRestore.Store(nil)
	w.metrics.epoch.Reset()
	w.nodes.Config.HTTP.CloseIdleConnections()
}

// step does the work of one slot.
func (w *Watcher) step(ctx context.Context, s keystate.Session, now time.Time) {
	slot := w.clock.SlotAt(now)
	reached := false
	var heads []uint64
	try := w.nodes.Try
	if w.verifiedNode == w.nodes.Current() && w.lastHead+beaconapi.MaxLag >= slot {
		try = w.nodes.TryCurrentFirst // No other node can be far ahead.
	}
	err := try(ctx, func(c *beaconapi.Client) error {
		if err := w.verifyNode(ctx, c, slot/w.clock.PerEpoch); err != nil {
			return err
		}
		reached = true
		head, err := headOf(ctx, c)
		if err == nil {
			heads = append(heads, head.Slot)
			w.lastHead = head.Slot
			err = w.checkRecent(c, head, slot)
		}
		if err != nil {
			w.verifiedNode = nil
			return err
		}
		if head.Slot == 0 {
			// There are no duties to read yet, and a beacon node need not serve them before
			// genesis.
			return nil
		}
		return w.read(ctx, c, s, head)
	})
	if !reached {
		// Drop the error, because beacon.Controller already reports unusable beacon nodes.
		err = nil
	}
	if ctx.Err() == nil {
		w.noteProblem(err, w.standstillOf(heads, now))
	}
}

// verifyNode checks once in each epoch that a beacon node is synced and on the right network.
func (w *Watcher) verifyNode(ctx context.Context, c *beaconapi.Client, epoch uint64) error {
	if w.verifiedNode == c && w.verifiedEpoch == epoch {
		return nil
	}
	if err := c.CheckNode(ctx); err != nil {
		return err
	}
	w.verifiedNode = c
	w.verifiedEpoch = epoch
	return nil
}

func headOf(ctx context.Context, c *beaconapi.Client) (beaconapi.Header, error) {
	// The timeout is shorter here, so that a beacon node that hangs leaves time to try the next
	// one.
	ctx, cancel := context.WithTimeout(ctx, c.Config.Timeout/3)
	defer cancel()
	head, exists, err := c.Header(ctx, beaconapi.StateHead)
	if err == nil && !exists {
		err = fmt.Errorf("beacon node %s did not return the header of its head block", c.Origin)
	}
	return head, err
}

// checkRecent fails if the head is more than an epoch from the present slot.
func (w *Watcher) checkRecent(c *beaconapi.Client, head beaconapi.Header, present uint64) error {
	switch {
	case head.Slot+w.clock.PerEpoch < present:
		return fmt.Errorf(
			"%w: its head is at slot %d, but the current slot is %d", beaconapi.ErrSyncing, head.Slot, present)
	case head.Slot > present+w.clock.PerEpoch:
		return fmt.Errorf("beacon node %s is at slot %d, but the leader's clock is at slot %d: correct the clock",
			c.Origin, head.Slot, present)
	}
	return nil
}

func (w *Watcher) read(ctx context.Context, c *beaconapi.Client, s keystate.Session, head beaconapi.Header) error {
	present := head.Slot / w.clock.PerEpoch
	if w.ownKeys == nil || w.ownKeysEpoch != present {
		w.ownKeys = keysByValidatorIndex(s.View())
		w.ownKeysEpoch = present
	}
	if err := w.followIzar(ctx, c, s, present); err != nil {
		return err
	}
	if err := w.catchUp(ctx, c, s, head); err != nil {
		return err
	}
	if err := w.extendWindow(ctx, c, head); err != nil {
		return err
	}
	return errors.Join(
		w.recordSlashings(ctx, c, s),
		w.checkRestore(ctx, c, s.View()),
		w.cacheEpochDuties(ctx, c, s.View(), present),
		w.evaluateAll(ctx, c, s),
		w.checkQuarantines(ctx, c, s, present),
	)
}

// extendWindow extends the cache of recent blocks up to the given block. It adds the keys that the
// new blocks slash to w.slashed.
func (w *Watcher) extendWindow(ctx context.Context, c *beaconapi.Client, to beaconapi.Header) error {
	added, err := w.chain.moveTo(ctx, c, to.Root, w.next)
	for _, b := range added {
		for _, index := range b.Slashed {
			if k := w.ownKeys[index]; k != nil && !slices.Contains(w.slashed, k) {
				w.slashed = append(w.slashed, k)
			}
		}
	}
	return err
}

// cacheEpochDuties reads and caches the committees and proposers of the present epoch, because not
// every beacon node serves them later. It publishes the cluster's block proposals for this epoch
// and the next.
func (w *Watcher) cacheEpochDuties(ctx context.Context, c *beaconapi.Client, view *fsm.View, epoch uint64) error {
	_, committeesErr := w.chain.committeesOf(ctx, c, epoch)
	_, syncErr := w.chain.syncCommitteeOf(ctx, c, epoch)
	present, proposersErr := w.chain.proposersOf(ctx, c, epoch)
	if proposersErr == nil && w.cachedEpoch < epoch {
		// Ignore errors: before Fulu, the next epoch's proposers may be unknown.
		next, _ := c.Proposers(ctx, epoch+1)
		var upcoming []Proposal
		for _, d := range slices.Concat(present, next) {
			if k := view.Key(w.ownKeys[uint64(d.Index)].GetPubkey()); k != nil && len(upcoming) < maxProposals {
				upcoming = append(upcoming, w.proposal(k, duty.HolderOf(view, k), uint64(d.Slot)))
			}
		}
		w.cachedEpoch = epoch
		w.update(func(s *Summary) { s.Upcoming = upcoming })
	}
	return errors.Join(committeesErr, syncErr, proposersErr)
}

func problemText(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

func (w *Watcher) noteProblem(err error, standstill *Standstill) {
	problem := problemText(err)
	w.update(func(s *Summary) {
		if problem != "" && s.Problem == "" {
			w.log.Warn("cannot read duties from the beacon chain", "reason", problem)
		}
		s.Problem = problem
		s.Standstill = standstill
	})
}

// update applies change to a shallow copy of the summary, and publishes the copy. So change must
// replace slices instead of modifying them.
func (w *Watcher) update(change func(*Summary)) {
	w.updating.Lock()
	defer w.updating.Unlock()
	next := Summary{}
	if last := w.summary.Load(); last != nil {
		next = *last
	}
	change(&next)
	next.At = time.Now().UTC()
	w.summary.Store(&next)
}

// Summary returns what this node learned when it last led, or nil if it never did. Callers must not
// change it.
func (w *Watcher) Summary() *Summary { return w.summary.Load() }

// Key returns the duties of a validator since this node became the leader.
func (w *Watcher) Key(index uint64) (d duty.KeyDuties, known bool) {
	if keys := w.keys.Load(); keys != nil {
		d, known = (*keys)[index]
	}
	if s := w.Summary(); known && s != nil {
		isAhead := func(p Proposal) bool { return p.Index == index && time.Until(p.At) > 0 }
		if i := slices.IndexFunc(s.Upcoming, isAhead); i >= 0 {
			d.NextProposal = s.Upcoming[i].At
		}
	}
	return d, known
}

// Recent returns a validator's latest results, as far as this node has read them as the leader. A
// nil Watcher has none.
func (w *Watcher) Recent(index uint64) duty.RecentDuties {
	if w == nil {
		return duty.RecentDuties{}
	}
	d, _ := w.Key(index)
	return d.Recent
}

// keysByValidatorIndex returns the keys that have a validator, by validator index. It omits retired
// keys, and keys that have been in quarantine since their import.
func keysByValidatorIndex(view *fsm.View) map[uint64]*fsmpb.Key {
	keys := make(map[uint64]*fsmpb.Key)
	for k := range view.Keys(nil) {
		if hasValidator(k) && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED && !fsm.IsQuarantinedSinceImport(k) {
			keys[k.GetValidatorIndex()] = k
		}
	}
	return keys
}

func hasValidator(k *fsmpb.Key) bool { return k.GetValidatorStatus() != "" }
