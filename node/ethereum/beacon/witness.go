package beacon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// pollInterval is the time between two requests to a beacon node that does not have the slot's block yet.
const pollInterval = 50 * time.Millisecond

// witness is a beacon node that a [Confirmer] queries. Confirmer.mu protects all fields except client, name and questions.
type witness struct {
	client    *client
	name      string
	questions chan question

	// asking is true while a question is open. The last question began at askedAt, and was for the slot before nextSlot.
	asking   bool
	askedAt  time.Time
	nextSlot uint64
	// lackedBlockAt is when the node last said, during the open question, that it does not have the slot's block.
	lackedBlockAt time.Time
	// vote is the node's last answer. It is nil if there was none, or if the node has said since that it is syncing.
	vote    *Vote
	syncing bool
	// silent is true from a failed or overdue question until the next answer. No vote waits for a silent node.
	silent bool
	// failure is the error of the last question.
	failure error
	// dissents is true if the node's last answer disagreed with that of another node, and was not confirmed.
	dissents bool
}

// question asks what a beacon node would vote for in a slot. The slot's attestations are due at the given time.
type question struct {
	slot uint64
	due  time.Time
}

// awaitsBlock reports whether the beacon node responds but still lacks the slot's block, so it is too early to ask for its vote.
func (w *witness) awaitsBlock() bool {
	return w.asking && !w.silent && time.Since(w.lackedBlockAt) < maxWait
}

// askAll opens a question to each beacon node that has none open, and was not asked in this slot.
func (c *Confirmer) askAll(now time.Time) {
	slot := c.clock.slotAt(now)
	due := c.clock.timeOf(slot).Add(c.clock.slot / 3)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.witnesses {
		// The slot is compared for equality, because the cluster's clock can be set back.
		if w.asking || w.nextSlot == slot+1 {
			continue
		}
		w.asking = true
		w.askedAt = time.Now()
		w.nextSlot = slot + 1
		w.lackedBlockAt = time.Time{}
		w.questions <- question{slot, time.Now().Add(due.Sub(now))}
	}
}

// giveUpWaiting marks as silent the beacon nodes that have not answered within maxWait, so that later votes do not wait for
// them.
func (c *Confirmer) giveUpWaiting() {
	c.change(func() {
		for _, w := range c.witnesses {
			if w.asking && !w.awaitsBlock() && time.Since(w.askedAt) >= maxWait {
				w.silent = true
			}
		}
	})
}

// change runs a function under the lock, and wakes the votes that wait.
func (c *Confirmer) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
	close(c.changed)
	c.changed = make(chan struct{})
}

// serve sends the queued questions to one beacon node and records the answers, until the context ends.
func (c *Confirmer) serve(ctx context.Context, w *witness) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-w.questions:
			vote, err := c.ask(ctx, w, q)
			c.change(func() {
				w.record(vote, err)
				c.compare(q.slot)
			})
		}
	}
}

// ask returns what the beacon node would vote for in the slot. It first waits until the node has the slot's block, or until
// attestations are due. Asking earlier would make validators vote for an old head, because Prysm caches its first answer of a
// slot for all its clients.
func (c *Confirmer) ask(ctx context.Context, w *witness, q question) (*Vote, error) {
	ctx, cancel := context.WithTimeout(ctx, c.clock.slot*2/3)
	defer cancel()
	for {
		head, err := w.client.syncedHead(ctx)
		if err != nil {
			return nil, err
		}
		if head >= q.slot || time.Until(q.due) <= 0 {
			return w.client.vote(ctx, q.slot, c.clock.perEpoch)
		}
		c.change(func() { w.lackedBlockAt = time.Now() })
		if err := sleep.For(ctx, min(pollInterval, time.Until(q.due))); err != nil {
			return nil, err
		}
	}
}

// record stores the beacon node's answer or error, and closes the open question.
func (w *witness) record(vote *Vote, err error) {
	w.asking = false
	w.failure = err
	// A node whose execution client is offline counts as silent rather than syncing, so that it is not taken to dispute a vote.
	w.syncing = errors.Is(err, errSyncing) && !errors.Is(err, errExecutionOffline)
	w.silent = err != nil && !w.syncing
	if !w.silent {
		w.vote = vote
	}
}

// vote returns the source and target that the beacon node would attest to in the present slot.
func (c *client) vote(ctx context.Context, slot, perEpoch uint64) (*Vote, error) {
	type checkpoint struct {
		Epoch *number  `json:"epoch"`
		Root  *bytes32 `json:"root"`
	}
	type attestationData struct {
		Source checkpoint `json:"source"`
		Target checkpoint `json:"target"`
	}
	path := fmt.Sprint("/eth/v1/validator/attestation_data?slot=", slot)
	data, err := getData[attestationData](ctx, c, path+"&committee_index=0")
	if hasStatus(err, http.StatusBadRequest) { // From Gloas on, the request has no committee index.
		data, err = getData[attestationData](ctx, c, path)
	}
	if err != nil {
		return nil, err
	}
	source := data.Source
	target := data.Target
	if source.Epoch == nil || source.Root == nil || target.Epoch == nil || target.Root == nil || uint64(*target.Epoch) != slot/perEpoch {
		return nil, fmt.Errorf("the attestation data of beacon node %s lacks a source, or a target in epoch %d", c.url, slot/perEpoch)
	}
	return &Vote{slot, Checkpoint{uint64(*source.Epoch), *source.Root}, Checkpoint{uint64(*target.Epoch), *target.Root}}, nil
}
