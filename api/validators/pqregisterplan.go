package validators

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file turns the plan of a registration into orders for the state machine.

// readPlan refuses a plan that is not for this cluster's validators.
func (r *registration) readPlan() error {
	entries := r.body.Plan.Entries
	if len(entries) == 0 || len(entries) > wire.MaxBatchKeys {
		return problem.BadField("plan.entries", "%d entries: expected 1 to %d", len(entries), wire.MaxBatchKeys)
	}
	err := r.call.Barrier()
	if err != nil {
		return err
	}
	view := r.call.Node().View()
	if own := httpserver.Int(r.pqChainID(view)); own == 0 || own != r.body.Plan.ChainID {
		return problem.BadField("plan.chainId", "the plan is for chain %d, but the cluster is on chain %d: "+
			"write the plan again with keysteward pq plan", r.body.Plan.ChainID, own)
	}
	r.byPubkey = make(map[string]*orderEntry, len(entries))
	for i, e := range entries {
		field := fmt.Sprintf("plan.entries[%d]", i)
		order, err := r.orderOf(view, field, e)
		if err != nil {
			return err
		}
		if r.byPubkey[string(order.GetPubkey())] != nil {
			return problem.BadField(field, "the plan has key %#x twice", order.GetPubkey())
		}
		r.entries = append(r.entries, &orderEntry{order: order})
		r.byPubkey[string(order.GetPubkey())] = r.entries[i]
	}
	slices.SortStableFunc(r.entries, func(a, b *orderEntry) int { return len(a.target()) - len(b.target()) })
	return nil
}

func (e *orderEntry) target() []byte { return e.order.GetRequest().GetTarget() }

func (r *registration) orderOf(view *fsm.View, field string, e wire.PQPlanEntry) (*fsmpb.PQOrder, error) {
	k, err := r.ownKey(view, field+".pubkey", e.Pubkey)
	if err != nil {
		return nil, err
	}
	if e.Target != "" {
		return r.consolidationOf(view, field, e, k.GetPubkey())
	}
	threshold := e.SweepThreshold
	if threshold != 0 && (threshold < fsm.MinSweepThreshold || threshold > fsm.MaxSweepThreshold) {
		return nil, problem.BadField(field+".sweepThreshold", "%d: expected %d to %d",
			threshold, fsm.MinSweepThreshold, fsm.MaxSweepThreshold)
	}
	if account, isKnown := fsm.PQAccountOf(k); isKnown && httpserver.Int(account) != e.Account {
		return nil, problem.BadField(field+".account", "the plan gives key %#x the post-quantum account %d, but its "+
			"account is %d: write the plan again with keysteward pq plan", k.GetPubkey(), e.Account, account)
	}
	trees := view.PQKeyOf(k.GetPubkey()).GetTrees()
	return &fsmpb.PQOrder{Pubkey: k.GetPubkey(), Request: &fsmpb.PQRequest{
		PublicKey: trees.GetPublicKey(), VrfRoot: trees.GetVrfRoot(),
		SweepThreshold: uint32(threshold), //nolint:gosec // checked above
	}}, nil
}

// consolidationOf accepts a target outside the cluster only if the owner has sent that request.
func (r *registration) consolidationOf(
	view *fsm.View, field string, e wire.PQPlanEntry, source []byte,
) (*fsmpb.PQOrder, error) {
	target, err := pubkeyField(field+".target", e.Target)
	if err != nil {
		return nil, err
	}
	if e.Account != 0 || e.SweepThreshold != 0 || bytes.Equal(target, source) {
		return nil, problem.BadField(field, "a consolidation needs another validator, and has no account or threshold")
	}
	order := &fsmpb.PQOrder{Pubkey: source, Request: &fsmpb.PQRequest{Target: target}}
	if view.NeedsPQRequest(order) {
		_, err = r.ownKey(view, field+".target", e.Target)
	}
	return order, err
}

// ownKey treats a key of a pool that the caller lacks as one that does not exist.
func (r *registration) ownKey(view *fsm.View, field, text string) (*fsmpb.Key, error) {
	pubkey, err := pubkeyField(field, text)
	if err != nil {
		return nil, err
	}
	k := view.Key(pubkey)
	if k == nil || !r.call.Caller.HasPool(view.PoolOf(k)) {
		return nil, problem.New(problem.NotFound, "key %#x of the plan does not exist", pubkey)
	}
	return k, nil
}
