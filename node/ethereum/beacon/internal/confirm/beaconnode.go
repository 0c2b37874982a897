package confirm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

// pollInterval is the time between two requests to a beacon node that does not have the slot's
// block yet.
const pollInterval = 50 * time.Millisecond

// beaconNode is a beacon node that a [Confirmer] queries. Confirmer.mu protects all fields except
// client, name and queries.
type beaconNode struct {
	client  *beaconapi.Client
	name    string
	queries chan voteQuery

	// asking is true while a query to the beacon node is in flight. askedAt is when the latest
	// query began, and nextSlot is that query's slot plus 1.
	asking   bool
	askedAt  time.Time
	nextSlot uint64
	// lackedBlockAt is when the beacon node last reported that it lacks the block of the queried
	// slot. Each new query resets it.
	lackedBlockAt time.Time
	// vote is the node's last answer. It is nil if the node has never answered, or has since
	// reported that it is syncing.
	vote    *Vote
	syncing bool
	// answeredSlot is the slot of the latest query that has finished.
	answeredSlot uint64
	// silent is set when a query fails or takes too long, and cleared by the next answer.
	// [Confirmer.Confirm] does not wait for a silent beacon node.
	silent bool
	// failure is the error of the latest query to the beacon node, or nil.
	failure error
	// dissents is true if this beacon node's last vote differed from another node's, and too few
	// nodes agreed with it. It is also set if this node is syncing while another returns a vote for
	// the same or a later slot.
	dissents bool
}

// voteQuery asks what a beacon node would vote for in a slot. The slot's attestations are due at
// the given time.
type voteQuery struct {
	slot uint64
	due  time.Time
	// timeout limits the query. After that long, the aggregates are due, and an answer helps no
	// vote of the slot.
	timeout time.Duration
}

// awaitsBlock reports whether the beacon node responds but still lacks the slot's block, so it is
// too early to ask for its vote.
func (n *beaconNode) awaitsBlock() bool {
	return n.asking && !n.silent && time.Since(n.lackedBlockAt) < maxWaitWithoutBlock
}

// askAll asks each beacon node, in the background, what it would vote for in the current slot. It
// skips nodes that have a query in flight or were already asked in this slot.
func (c *Confirmer) askAll(now time.Time) {
	slot := c.clock.SlotAt(now)
	attestation, aggregate := c.schedule.Load().Deadlines(slot/c.clock.PerEpoch, c.clock.Slot)
	due := c.clock.TimeOf(slot).Add(attestation)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range c.beaconNodes {
		// Compare nextSlot with == and not >=. Otherwise, if the cluster's clock were set back, no
		// beacon node would be asked until the clock had caught up.
		if node.asking || node.nextSlot == slot+1 {
			continue
		}
		node.asking = true
		node.askedAt = time.Now()
		node.nextSlot = slot + 1
		node.lackedBlockAt = time.Time{}
		node.queries <- voteQuery{slot, time.Now().Add(due.Sub(now)), aggregate}
	}
}

// markSlowNodesSilent marks the beacon nodes that have not answered within maxWait as silent, so
// that later calls of [Confirmer.Confirm] do not wait for them. It reports whether a beacon node
// still has time to answer.
func (c *Confirmer) markSlowNodesSilent() (answerIsDue bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range c.beaconNodes {
		switch {
		case !node.asking, node.silent, node.awaitsBlock():
		case time.Since(node.askedAt) < maxWait:
			answerIsDue = true
		default:
			node.silent = true
			c.wake()
		}
	}
	return answerIsDue
}

// updateAndWake runs do under the lock, and then wakes the waiting requests.
func (c *Confirmer) updateAndWake(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
	c.wake()
}

// wake lets all calls of [Confirmer.Confirm] that wait for beacon nodes check again. The caller
// holds the lock.
func (c *Confirmer) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// runQueries sends the queued queries to one beacon node and records the answers, until the
// context ends.
func (c *Confirmer) runQueries(ctx context.Context, node *beaconNode) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-node.queries:
			vote, err := c.queryVote(ctx, node, q)
			c.updateAndWake(func() {
				node.record(q.slot, vote, err)
				c.compare(q.slot)
			})
		}
	}
}

// queryVote returns what the beacon node would vote for in the slot. It first waits until the node
// has the slot's block, or until attestations are due. Asking earlier would make validators vote
// for an old head, because Prysm caches its first answer of a slot for all its clients.
func (c *Confirmer) queryVote(ctx context.Context, node *beaconNode, q voteQuery) (*Vote, error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	for {
		head, err := node.client.SyncedHead(ctx)
		if err != nil {
			return nil, err
		}
		if head >= q.slot || time.Until(q.due) <= 0 {
			return ReadVote(ctx, node.client, q.slot, c.clock.PerEpoch)
		}
		c.updateAndWake(func() { node.lackedBlockAt = time.Now() })
		if err := sleep.For(ctx, min(pollInterval, time.Until(q.due))); err != nil {
			return nil, err
		}
	}
}

// record stores the beacon node's answer or error, and marks the query as finished.
func (n *beaconNode) record(slot uint64, vote *Vote, err error) {
	n.answeredSlot = slot
	n.asking = false
	n.failure = err
	// A syncing beacon node counts against a vote, because it may have rejected the chain that the
	// others follow. An offline execution client implies no such disagreement, so that case counts
	// as silent (not answering) instead.
	n.syncing = errors.Is(err, beaconapi.ErrSyncing) && !errors.Is(err, beaconapi.ErrExecutionOffline)
	n.silent = err != nil && !n.syncing
	if !n.silent {
		n.vote = vote
	}
}

// ReadVote returns the source and target that the beacon node would attest to in the present slot.
func ReadVote(ctx context.Context, c *beaconapi.Client, slot, perEpoch uint64) (*Vote, error) {
	type checkpoint struct {
		Epoch *beaconapi.Number  `json:"epoch"`
		Root  *beaconapi.Bytes32 `json:"root"`
	}
	type attestationData struct {
		Source checkpoint `json:"source"`
		Target checkpoint `json:"target"`
	}
	path := fmt.Sprint("/eth/v1/validator/attestation_data?slot=", slot)
	data, err := beaconapi.GetData[attestationData](ctx, c, path+"&committee_index=0")
	if beaconapi.HasStatus(err, http.StatusBadRequest) {
		// From Gloas on, the request has no committee index.
		data, err = beaconapi.GetData[attestationData](ctx, c, path)
	}
	if err != nil {
		return nil, err
	}
	source := data.Source
	target := data.Target
	hasSource := source.Epoch != nil && source.Root != nil
	hasTarget := target.Epoch != nil && target.Root != nil
	if !hasSource || !hasTarget || uint64(*target.Epoch) != slot/perEpoch {
		return nil, fmt.Errorf("the attestation data of beacon node %s lacks a source, or a target in epoch %d",
			c.Origin, slot/perEpoch)
	}
	return &Vote{
		slot, Checkpoint{uint64(*source.Epoch), *source.Root}, Checkpoint{uint64(*target.Epoch), *target.Root},
	}, nil
}
