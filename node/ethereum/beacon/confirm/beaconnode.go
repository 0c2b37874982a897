package confirm

import (
	"context"
	"errors"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// beaconNode is a beacon node that a [Confirmer] queries. Confirmer.mu protects all fields except
// client, votes, name and queries.
type beaconNode struct {
	client  *beaconapi.Client
	votes   *VoteReader
	name    string
	queries chan VoteQuery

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

// awaitsBlock reports whether the beacon node responds but still lacks the slot's block, so it is
// too early to ask for its vote.
func (n *beaconNode) awaitsBlock() bool {
	return n.asking && !n.silent && time.Since(n.lackedBlockAt) < maxWaitWithoutBlock
}

// askAll asks each beacon node, in the background, what it would vote for in the current slot. It
// skips nodes that have a query in flight or were already asked in this slot.
func (c *Confirmer) askAll(now time.Time) {
	began := time.Now()
	slot := c.clock.SlotAt(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range c.beaconNodes {
		// Compare nextSlot with == and not >=. Otherwise, if the cluster's clock were set back, no
		// beacon node would be asked until the clock had caught up.
		if node.asking || node.nextSlot == slot+1 {
			continue
		}
		node.asking = true
		node.askedAt = began
		node.nextSlot = slot + 1
		node.lackedBlockAt = time.Time{}
		node.queries <- VoteQuery{
			Slot:     slot,
			Schedule: c.schedule.Load(),
			Now:      func() time.Time { return now.Add(time.Since(began)) },
			Head:     node.client.SyncedHead,
			Waits:    func() { c.updateAndWake(func() { node.lackedBlockAt = time.Now() }) },
		}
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
				node.record(q.Slot, vote, err)
				c.compare(q.Slot)
			})
		}
	}
}

// queryVote gives up after the time that a slot leaves for its aggregates, because a later answer
// helps no vote of the slot.
func (c *Confirmer) queryVote(ctx context.Context, node *beaconNode, q VoteQuery) (*Vote, error) {
	_, aggregate := q.Schedule.Deadlines(q.Slot/c.clock.PerEpoch, c.clock.Slot)
	ctx, cancel := context.WithTimeout(ctx, aggregate)
	defer cancel()
	return node.votes.Read(ctx, q)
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
