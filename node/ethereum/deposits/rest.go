package deposits

import (
	"context"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/depositindex"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// rest extends the pause after an iteration of a cluster that makes deposits, for as long as
// another iteration would find nothing new. The deposit index goes on reading every block. A rest
// decides nothing: whatever ends it, the next iteration checks the chain in full before it acts.
// The parameter before is the state with which the last iteration began.
func (c *Controller) rest(ctx context.Context, s Session, before *fsm.View) {
	if c.settled == nil || c.failures > 0 || !c.isIdle(before) {
		return
	}
	checked := c.settled.Head.Hash
	for range depositindex.PollsPerCheck {
		view, head := s.View(), c.index.Head()
		if ctx.Err() != nil || head == nil || c.isStalled(head) || c.hasNewsIn(view, before) {
			return
		}
		if head.Hash != checked && c.hasNewsOnChain(ctx, view) {
			return
		}
		checked = head.Hash
		c.waitForWork(ctx, s, view, nil)
	}
}

// isStalled also keeps the metric of the head's age up to date.
func (c *Controller) isStalled(head *chain.Block) bool {
	if !isPublic(c.cfg.Network) {
		return false
	}
	age := max(0, c.cfg.Now().Sub(time.Unix(int64(head.Time), 0))) //nolint:gosec // seconds fit
	c.metrics.headAge.WithLabelValues().Set(age.Seconds())
	return age >= stalledAfter
}

// hasNewsIn reports whether this node knows of something that an iteration has yet to see. Any
// change that leaves an audit record counts, so that no new kind of change can be overlooked.
func (c *Controller) hasNewsIn(view, before *fsm.View) bool {
	isOurs := func(key validator.PublicKey) bool { return view.Key(key[:]) != nil }
	return view.AuditHead().Seq != before.AuditHead().Seq || hasWork(view) || !c.isIdle(view) ||
		len(c.unconfirmedForks(view)) > 0 || c.index.HasAdded(isOurs)
}

// hasNewsOnChain reports whether the funding account has changed, or finality has advanced while
// something waits for that. A failed request counts as news, so that an iteration reports it.
func (c *Controller) hasNewsOnChain(ctx context.Context, view *fsm.View) bool {
	account := c.cfg.Funding.Address()
	var balance hexutil.Big
	var nonce hexutil.Uint64
	var finalized *chain.Block
	calls := []rpc.BatchElem{
		{Method: "eth_getBalance", Args: []any{account, "latest"}, Result: &balance},
		chain.GetNonce(account, "latest", &nonce),
	}
	if awaitsFinalBlock(view) {
		calls = append(calls, chain.GetBlock("finalized", &finalized))
	}
	if c.clients.Ask(ctx, calls...) != nil {
		return true
	}
	hasFinalized := finalized != nil && !c.settled.IsFinal(uint64(finalized.Number))
	return hasFinalized || balance.ToInt().Cmp(c.settled.balance) != 0 || uint64(nonce) != c.settled.latest
}

// noteSettled sets Controller.settled.
func (it *depositIteration) noteSettled(isStatusCurrent bool) {
	for _, f := range it.thirdParty.found {
		if !f.final || (!f.checked && f.retryAt.IsZero()) {
			return
		}
	}
	// A cluster with only imported keys never gets a seed. Any other reason can end unnoticed.
	waits := slices.ContainsFunc(it.reasons, func(w *waiting.Reason) bool { return w.Code != waiting.SeedMissing })
	if it.caughtUp && isStatusCurrent && !waits && it.checkNonces() == nil {
		it.settled = new(it.chain)
	}
}
