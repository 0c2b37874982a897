// Package confirm checks a message with several beacon nodes before it is signed. [Confirmer]
// checks the source and target of an attestation, and [ForkVersions] checks the fork version. Both
// run on every node.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

// Mode says what a [Confirmer] does with a vote that too few beacon nodes confirm.
type Mode string

// These are the modes.
const (
	// Warn allows every vote, and reports what Enforce would have refused.
	Warn Mode = "warn"
	// Enforce refuses an unconfirmed vote if at least one beacon node disagrees with it. If
	// confirmations are missing only because beacon nodes do not answer, the vote is allowed.
	Enforce Mode = "enforce"
	// Strict refuses every vote that too few beacon nodes confirm, even if none of them disagrees.
	Strict Mode = "strict"
)

// These errors mean that a vote must not be signed.
var (
	// ErrUnconfirmed means that too few beacon nodes confirm the vote. The request should not be
	// repeated.
	ErrUnconfirmed = errors.New("attestation not confirmed")
	// ErrUnopposed wraps ErrUnconfirmed, and means that no beacon node disagrees with the vote.
	// Another member may get more answers.
	ErrUnopposed = fmt.Errorf("%w", ErrUnconfirmed)
	// ErrUndecided means that beacon nodes still wait for the slot's block, so the request can be
	// repeated.
	ErrUndecided = errors.New("attestation not confirmed yet")
	// ErrAskAgain wraps ErrUndecided. It is for a caller that will repeat the request, so the vote
	// does not count as failed yet. To get this error, the caller ends its context with ErrAskAgain
	// as the cause.
	ErrAskAgain = fmt.Errorf("%w: the beacon nodes have not checked it yet", ErrUndecided)
)

const (
	// maxWait is how long a beacon node may take to answer before it counts as silent.
	maxWait = 500 * time.Millisecond
	// maxWaitWithoutBlock replaces maxWait once the beacon node has said that it lacks the slot's
	// block. The node may have rejected that block, and computing an epoch's first vote without a
	// block can be slow.
	maxWaitWithoutBlock = time.Second
	// earlySlots is the number of slots at the start of an epoch in which a late block can make
	// honest nodes see different targets.
	earlySlots = 2
)

// Checkpoint is the source or the target of a vote.
type Checkpoint struct {
	Epoch uint64
	Root  [32]byte
}

// String returns the epoch and the start of the root.
func (c Checkpoint) String() string { return fmt.Sprintf("%d/0x%x", c.Epoch, c.Root[:4]) }

// Vote is the slot, source and target of an attestation. After a vote for a wrong chain, a
// validator may be unable to return to the correct chain without being slashed.
type Vote struct {
	Slot           uint64
	Source, Target Checkpoint
}

// Confirmation says how many beacon nodes must confirm a vote.
type Confirmation struct {
	Needed int
	Mode   Mode
}

// Check validates the settings for these beacon nodes.
func (c Confirmation) Check(urls []string) error {
	if c.Mode != Warn && c.Mode != Enforce && c.Mode != Strict {
		return fmt.Errorf("--confirm-mode %q: expected warn, enforce or strict", c.Mode)
	}
	if 2*c.Needed <= len(urls) || c.Needed > len(urls) {
		return fmt.Errorf(
			"--confirm-attestations %d: expected a majority of the %d beacon nodes of --beacon-api, from %d to %d",
			c.Needed, len(urls), len(urls)/2+1, len(urls))
	}
	seen := make(map[string]bool)
	for i, url := range urls {
		url, _, _ = strings.Cut(url, "?") // Another API key does not make it another beacon node.
		url = strings.ToLower(strings.TrimRight(url, "/"))
		if seen[url] {
			return fmt.Errorf("--confirm-attestations: URL %d of --beacon-api repeats an earlier one, "+
				"which would count twice: remove it", i+1)
		}
		seen[url] = true
	}
	return nil
}

// Confirmer decides whether enough beacon nodes see the source and target of a vote. Each node of
// the cluster has its own Confirmer.
//
// Once enough beacon nodes have returned the same source and target, that pair stays confirmed for
// its epoch. Checking a vote for a confirmed pair takes no lock. Any other vote triggers a query to
// each beacon node that was not yet asked in this slot (beaconnode.go), and is then decided by the
// nodes' latest answers. So the number of queries does not depend on what pods request.
type Confirmer struct {
	Confirmation

	cfg     beaconapi.Config
	nodes   *beaconapi.Nodes
	clock   beaconapi.Clock
	metrics *confirmMetrics
	// schedule has the deadlines within a slot. It is empty until a beacon node has served it.
	schedule atomic.Pointer[beaconapi.Schedule]
	// confirmed caches the sources and targets on which enough beacon nodes agree. It is copied on
	// write, so readers need no lock.
	confirmed atomic.Pointer[[]confirmedVote]

	mu          sync.Mutex
	beaconNodes []*beaconNode
	// changed wakes the waiting requests: it is closed and replaced whenever the state of a beacon
	// node changes.
	changed chan struct{}
	// unconfirmed and disputed summarize the votes that were allowed although too few beacon nodes
	// confirmed them. A vote is counted in disputed if a beacon node disagreed with it, and in
	// unconfirmed otherwise.
	unconfirmed, disputed Doubt
}

// confirmedVote is a source checkpoint that enough beacon nodes have returned in an epoch. Its
// target is set only if enough of them also agree on the target.
type confirmedVote struct {
	epoch  uint64
	source Checkpoint
	target *Checkpoint
}

// NewConfirmer returns a Confirmer for a chain with the given genesis time and slot timing. The
// Confirmer queries beacon nodes only while [Confirmer.Run] runs.
func NewConfirmer(
	cfg beaconapi.Config, settings Confirmation, genesis time.Time, slot time.Duration, slotsPerEpoch uint64,
) (*Confirmer, error) {
	if cfg.Services != nil {
		// Attestations depend on these few requests, so a rate limit that other requests have
		// reached must not hold them back.
		cfg.Services = &outside.Services{Headers: cfg.Services.Headers}
	}
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	if err := settings.Check(beaconapi.URLsOf(cfg)); err != nil {
		return nil, err
	}
	c := &Confirmer{
		Confirmation: settings, cfg: n.Config, nodes: n,
		clock: beaconapi.Clock{Genesis: genesis, Slot: slot, PerEpoch: slotsPerEpoch}, changed: make(chan struct{}),
	}
	c.schedule.Store(&beaconapi.Schedule{})
	c.confirmed.Store(new([]confirmedVote))
	for i, node := range n.Clients {
		name := node.Host
		if slices.ContainsFunc(n.Clients[:i], func(other *beaconapi.Client) bool { return other.Host == node.Host }) {
			name = fmt.Sprintf("%s#%d", node.Host, i+1)
		}
		c.beaconNodes = append(c.beaconNodes, &beaconNode{
			client: node, votes: NewVoteReader(node, c.clock), name: name, queries: make(chan VoteQuery, 1),
		})
	}
	c.metrics, err = newConfirmMetrics(n.Config.Metrics, c)
	return c, err
}

// Run queries the beacon nodes until the context ends. It does so whenever a vote needs
// confirmation, and also in the middle of each epoch, so that a cluster node that gets no votes
// still learns when the beacon nodes agree again. The argument now is the clock from which the
// cluster computes slots.
func (c *Confirmer) Run(ctx context.Context, now func() time.Time) {
	defer c.cfg.HTTP.CloseIdleConnections()
	var asking sync.WaitGroup
	for _, node := range c.beaconNodes {
		asking.Go(func() { c.runQueries(ctx, node) })
	}
	asking.Go(func() { c.watchSchedule(ctx) })
	halfEpoch := c.clock.Epoch() / 2
	offset := halfEpoch + c.clock.Slot/2
	for {
		next := c.clock.StartOf(c.clock.EpochAt(now().Add(-offset)) + 1).Add(offset)
		if sleep.For(ctx, min(halfEpoch, next.Sub(now()))) != nil {
			// Sleep in steps, because the clock can be corrected.
			break
		}
		if at := now(); !at.Before(next) {
			c.askAll(at)
		}
	}
	asking.Wait()
}

// watchSchedule reads the chain's configuration once per epoch, because an upgrade of the beacon
// nodes can schedule a fork.
func (c *Confirmer) watchSchedule(ctx context.Context) {
	for {
		err := c.nodes.Try(ctx, func(node *beaconapi.Client) error {
			s, err := node.Schedule(ctx)
			if err == nil {
				c.schedule.Store(s)
			}
			return err
		})
		pause := c.clock.Epoch()
		if err != nil {
			pause = c.clock.Slot
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

// Confirm returns nil if the vote may be signed, and an error that wraps [ErrUnconfirmed] if it
// must not be. While the beacon nodes wait for the slot's block, Confirm waits too, because most
// validator clients do not repeat a request. If the context ends first, the error wraps
// [ErrUndecided]. The argument now is the time by which the cluster computes slots.
func (c *Confirmer) Confirm(ctx context.Context, v Vote, now time.Time) error {
	if c.isConfirmed(v) {
		c.metrics.confirmed.Inc()
		return nil
	}
	began := time.Now()
	for {
		err := c.attempt(ctx, v, now.Add(time.Since(began)))
		if !errors.Is(err, ErrUndecided) {
			return err
		}
		if c.Mode == Warn {
			c.metrics.undecided.Inc()
			return nil
		}
		if sleep.For(ctx, pollInterval) == nil {
			continue
		}
		if errors.Is(context.Cause(ctx), ErrAskAgain) {
			return ErrAskAgain
		}
		c.metrics.undecided.Inc()
		return fmt.Errorf(
			"%w: the beacon nodes have no block for slot %d, and attestations for that slot are not due yet: %w",
			err, v.Slot, ctx.Err())
	}
}

// attempt asks the beacon nodes, waits up to maxWait for their answers, and decides on the vote.
func (c *Confirmer) attempt(ctx context.Context, v Vote, now time.Time) error {
	present := c.clock.SlotAt(now)
	c.askAll(now)
	deadline := time.NewTimer(maxWait)
	defer deadline.Stop()
	for changed := c.stateChanged(v, present); changed != nil; changed = c.stateChanged(v, present) {
		select {
		case <-changed:
		case <-ctx.Done():
			// If the caller repeats the vote in short requests, the timer below never fires. So
			// slow nodes are marked here too.
			if c.markSlowNodesSilent() {
				return ErrUndecided
			}
			return c.decide(v, present, now)
		case <-deadline.C:
			c.markSlowNodesSilent()
			return c.decide(v, present, now)
		}
	}
	return c.decide(v, present, now)
}

func (c *Confirmer) isEarly(slot uint64) bool { return slot%c.clock.PerEpoch < earlySlots }

func (c *Confirmer) isConfirmed(v Vote) bool {
	for _, known := range *c.confirmed.Load() {
		if known.epoch != v.Target.Epoch || known.source != v.Source {
			continue
		}
		// In the first two slots of an epoch, accept any target, because a late block can make
		// honest nodes disagree on it. That is safe: only a wrong source locks a validator into a
		// chain, and two slots have too few votes to justify a wrong target.
		sameTarget := known.target != nil && *known.target == v.Target
		if c.isEarly(v.Slot) || sameTarget {
			return true
		}
	}
	return false
}

// stateChanged returns a channel that is closed when the state of any beacon node changes. It
// returns nil if the vote is confirmed, or if no pending answer is worth waiting for.
func (c *Confirmer) stateChanged(v Vote, present uint64) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isConfirmed(v) {
		return nil
	}
	for _, node := range c.beaconNodes {
		if node.asking && !node.silent && (!node.awaitsBlock() || c.stanceOf(node, v, present) != inFavor) {
			return c.changed
		}
	}
	return nil
}

// stance is a beacon node's position on a vote.
type stance uint8

const (
	abstains stance = iota
	inFavor
	against
)

// stanceOf compares a vote with the beacon node's last answer of the present epoch. The caller
// holds the lock.
func (c *Confirmer) stanceOf(node *beaconNode, v Vote, present uint64) stance {
	seen := c.voteOf(node, present)
	switch {
	case seen == nil && node.dissents:
		return against
	case seen == nil:
		return abstains
	case seen.Source != v.Source, seen.Target.Epoch != v.Target.Epoch:
		return against
	case seen.Target == v.Target, c.isEarly(v.Slot):
		return inFavor
	case c.isEarly(seen.Slot) && seen.Slot < present:
		// A late block may have changed the node's target since it answered.
		return abstains
	}
	return against
}

// voteOf returns the attestation data that the beacon node last reported, if that data is for the
// same epoch as slot. Otherwise it returns nil.
func (c *Confirmer) voteOf(node *beaconNode, slot uint64) *Vote {
	if node.vote == nil || node.vote.Slot/c.clock.PerEpoch != slot/c.clock.PerEpoch {
		return nil
	}
	return node.vote
}

// decide allows or refuses a vote, based on the answers that the beacon nodes have given so far.
func (c *Confirmer) decide(v Vote, present uint64, now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isConfirmed(v) {
		c.metrics.confirmed.Inc()
		return nil
	}
	// Find out whether a retry could change the result. hopeful counts the beacon nodes that
	// confirm the vote, or may still do so once they get the slot's block. unheard counts the nodes
	// that wait for that block and are neither for nor against the vote yet.
	var opposed, hopeful, unheard int
	for _, node := range c.beaconNodes {
		s := c.stanceOf(node, v, present)
		if s == against {
			opposed++
		}
		if s == inFavor || node.awaitsBlock() {
			hopeful++
		}
		if s == abstains && node.awaitsBlock() {
			unheard++
		}
	}
	refuses := opposed > 0 || c.Mode == Strict
	premature := v.Slot/c.clock.PerEpoch > present/c.clock.PerEpoch
	mayBeConfirmed := refuses && hopeful >= c.Needed
	mayBeOpposed := !refuses && unheard > 0
	if premature || mayBeConfirmed || mayBeOpposed {
		return ErrUndecided
	}
	detail := c.explain(v, present)
	if opposed > 0 {
		c.metrics.disputed.Inc()
	} else {
		c.metrics.unconfirmed.Inc()
	}
	switch {
	case !refuses:
		c.unconfirmed.add(now, detail, c.doubtRetention())
	case c.Mode == Warn:
		c.disputed.add(now, detail, c.doubtRetention())
	case opposed == 0:
		return fmt.Errorf("%w: %s", ErrUnopposed, detail)
	default:
		return fmt.Errorf("%w: %s", ErrUnconfirmed, detail)
	}
	return nil
}

// explain describes a vote and the view of each beacon node. The caller holds the lock.
func (c *Confirmer) explain(v Vote, present uint64) string {
	views := make([]string, len(c.beaconNodes))
	for i, node := range c.beaconNodes {
		seen := c.voteOf(node, present)
		switch {
		case c.stanceOf(node, v, present) == inFavor:
			views[i] = node.name + " agrees"
		case seen != nil:
			views[i] = fmt.Sprintf("%s has source %s and target %s", node.name, seen.Source, seen.Target)
		case node.syncing:
			views[i] = node.name + " is syncing"
		case node.dissents:
			views[i] = node.name + " is silent, and its last answer disagreed"
		default:
			views[i] = node.name + " is silent"
		}
	}
	return fmt.Sprintf("source %s and target %s must be confirmed by %d of %d beacon nodes: %s",
		v.Source, v.Target, c.Needed, len(views), strings.Join(views, ", "))
}

// compare compares the beacon nodes' answers, after one of them has answered for the slot. It
// confirms the votes on which enough nodes agree, and marks the nodes that dissent. The caller
// holds the lock.
func (c *Confirmer) compare(slot uint64) {
	var seen []Vote
	for _, node := range c.beaconNodes {
		if v := c.voteOf(node, slot); v != nil {
			seen = append(seen, *v)
		}
	}
	for _, v := range seen {
		c.confirmIfAgreed(v, seen)
	}
	for _, node := range c.beaconNodes {
		isRecent := func(other Vote) bool { return other.Slot >= node.answeredSlot }
		if v := c.voteOf(node, slot); v != nil {
			disagrees := func(other Vote) bool { return c.disagree(*v, other) }
			node.dissents = !c.isConfirmed(*v) && slices.ContainsFunc(seen, disagrees)
		} else if node.syncing && slices.ContainsFunc(seen, isRecent) {
			// Treat a syncing node as if it disagreed with the others. If most of the network
			// follows an invalid chain, a correct node rejects that chain and may only report that
			// it is syncing. An older vote shows no disagreement, because its node may have begun
			// to sync too.
			node.dissents = true
		}
	}
}

func (c *Confirmer) disagree(a, b Vote) bool {
	targetsConflict := a.Target != b.Target && !c.isEarly(a.Slot) && !c.isEarly(b.Slot)
	return a.Source != b.Source || targetsConflict
}

func (c *Confirmer) confirmIfAgreed(v Vote, seen []Vote) {
	var forSource, forBoth int
	for _, other := range seen {
		if other.Source == v.Source {
			forSource++
		}
		if other.Source == v.Source && other.Target == v.Target {
			forBoth++
		}
	}
	if forSource < c.Needed {
		return
	}
	agreed := confirmedVote{epoch: v.Target.Epoch, source: v.Source}
	if forBoth >= c.Needed {
		agreed.target = &v.Target
		c.unconfirmed = Doubt{}
	}
	// Drop redundant and old entries, but keep those of the previous epoch, which a late vote can
	// still need.
	list := slices.DeleteFunc(slices.Clone(*c.confirmed.Load()), func(old confirmedVote) bool {
		sameSource := old.epoch == agreed.epoch && old.source == agreed.source
		sameTarget := old.target != nil && agreed.target != nil && *old.target == v.Target
		implied := sameSource && (old.target == nil || sameTarget)
		return implied || old.epoch+1 < agreed.epoch
	})
	c.confirmed.Store(new(append(list, agreed)))
}
