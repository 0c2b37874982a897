package depositindex

import (
	"context"
	"slices"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Hosted providers charge for every call. So while the index is complete, most updates ask only for
// the head, and for the events of new blocks. These numbers of polls bound how long that goes on.
const (
	// PollsPerCheck is how often a client's chain is checked. That is one epoch on a public network.
	PollsPerCheck = 96
	// pollsPerStall is how long a head may stand still before other clients are compared with it.
	// That is four slots on a public network.
	pollsPerStall = 12
)

// following is the state of the short updates. It is zero unless the last update has succeeded.
type following struct {
	client *chain.Client
	head   common.Hash
	// polls counts the short updates since the last full one, and unchanged those since the head
	// last changed.
	polls, unchanged int
}

// follow makes a short update. If it returns nil, a full update is needed, which also reports what
// is wrong.
func (u *updater) follow(ctx context.Context) (head *chain.Block) {
	x, f := u.indexer, &u.following
	hasStalled := f.unchanged >= pollsPerStall && len(x.cfg.RPC) > 1
	if f.client == nil || f.polls >= PollsPerCheck || hasStalled || !x.Status().Complete {
		return nil
	}
	if u.endpoints.Ask(ctx, chain.GetBlock("latest", &head)) != nil || head == nil {
		x.followed.Store(nil) // The deposit controller need not wait for a second timeout.
		return nil
	}
	f.polls++
	f.unchanged++
	if head.Hash == f.head {
		return head
	}
	if !x.extend(ctx, f.client, head) {
		return nil
	}
	x.recordResult(chain.Status{Head: head}, nil)
	f.head, f.unchanged = head.Hash, 0
	return head
}

// extend adds the events up to head, if head descends from the newest checkpoint. That proves that
// the client still serves the chain that was checked.
func (x *Index) extend(ctx context.Context, c *chain.Client, head *chain.Block) (isComplete bool) {
	q := x.nextQuery(c.URL, uint64(head.Number), nil)
	if q == nil { // The deposit controller can have been faster.
		x.mu.Lock()
		defer x.mu.Unlock()
		last := x.lastCheckpoint()
		return last.counted && last.is(head)
	}
	if !q.isHead || !q.last.counted {
		return false
	}
	// The head is read again after the events, which shows a reorg since it was first read.
	q.before = head
	if head.Parent != q.last.hash {
		var onChain *chain.Block
		if c.All(ctx, chain.GetBlock(q.last.number, &onChain)) != nil || !q.last.is(onChain) {
			return false
		}
	}
	if x.readRange(ctx, c, q) != nil || q.refused || x.storeResponse(c.URL, q) != nil {
		return false
	}
	return x.Status().NextBlock > q.to
}

// Head returns the block up to which [Index.Run] has read all events. It returns nil if the last
// update has failed, or was incomplete.
func (x *Index) Head() *chain.Block { return x.followed.Load() }

// HasAdded reports whether [Index.Drain] would return a key that matches. If not, it drains the
// others.
func (x *Index) HasAdded(matches func(validator.PublicKey) bool) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.overflow || slices.ContainsFunc(x.added, matches) {
		return true
	}
	x.added = nil
	return false
}
