package pqchain

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// findings are the reasons to read the finalized state.
type findings struct {
	// awaitsState is true if the execution client has finalized a request that is not decided.
	awaitsState bool
	// lacksRegistration is true if a validator matters now that did not at the last reading.
	lacksRegistration bool
}

// record compares the rows with what was read, and proposes the differences.
func (r *reader) record(ctx context.Context, d demand, mayAskBeacon bool) (found findings, err error) {
	view := r.session.View()
	own := r.observeOwn(view)
	targets := make(map[validator.PublicKey]bool)
	for _, o := range own {
		for _, pubkey := range o.targets() {
			targets[pubkey] = true
		}
	}
	r.followTargets(ctx, targets)
	var p progress
	var progressErr, lookupErr error
	if len(targets) > 0 || slices.ContainsFunc(own, func(o *observation) bool { return o.log != nil }) {
		p, progressErr = r.readProgress(ctx)
	}
	if mayAskBeacon {
		lookupErr = r.lookUp(ctx, slices.AppendSeq(r.needLookup(view, own, p), maps.Keys(targets)))
	}

	// The targets come first, so that no source is ever stored without its target.
	var all []*observation
	for pubkey := range targets {
		all = append(all, r.observe(view, pubkey, true))
	}
	for _, o := range own {
		if !targets[o.pubkey] {
			all = append(all, r.observe(view, o.pubkey, false))
		}
	}
	var changed []*fsmpb.PQValidator
	for _, o := range all {
		r.judge(o, p)
		found.awaitsState = found.awaitsState || o.awaitsState(p)
		found.lacksRegistration = found.lacksRegistration || o.lacksRegistration
		if o.hasChanged() {
			changed = append(changed, o.row)
		}
	}
	if !slices.ContainsFunc(all, func(o *observation) bool { return isUndecided(o.row) }) {
		progressErr = nil
	}
	r.proposalErr = r.propose(ctx, changed, r.position(view, d, len(changed) > 0))
	return found, errors.Join(progressErr, lookupErr, r.proposalErr)
}

// observeOwn leaves out the keys of which neither the state nor the chain has anything.
func (r *reader) observeOwn(view *fsm.View) (own []*observation) {
	for k := range view.Keys(nil) {
		pubkey := validator.PublicKey(k.GetPubkey())
		isRegistered := r.state != nil && k.GetValidatorStatus() != "" && r.state.registered.Has(k.GetValidatorIndex())
		if isRegistered || r.execution.hasLogsOf(pubkey) || view.PQValidator(pubkey[:]) != nil {
			own = append(own, r.observe(view, pubkey, false))
		}
	}
	return own
}

func (r *reader) followTargets(ctx context.Context, targets map[validator.PublicKey]bool) {
	if r.execution == nil {
		return
	}
	for _, x := range r.execution.indexes() {
		if err := x.follow(ctx, r.execution.client, slices.Collect(maps.Keys(targets))); err != nil {
			r.execution, r.executionErr = nil, err
			return
		}
	}
}

// needLookup returns the validators whose request cannot be decided without their index or status.
func (r *reader) needLookup(view *fsm.View, own []*observation, p progress) (pubkeys []validator.PublicKey) {
	for _, o := range own {
		_, hasIndex := r.indexOf(view, o.pubkey)
		if isUndecided(o.row) && r.finality.hasRegistrations && (!hasIndex || o.isProcessed(p)) {
			pubkeys = append(pubkeys, o.pubkey)
		}
	}
	return pubkeys
}

// position returns how far the chain was read, or nil if that need not be recorded. A new block
// alone is no reason.
func (r *reader) position(view *fsm.View, d demand, hasChanges bool) *fsmpb.PQChain {
	stored := cmp.Or(view.PQChain(), &fsmpb.PQChain{})
	next := proto.CloneOf(stored)
	if e := r.execution; e != nil {
		next.Contract = nil
		if e.counted != nil {
			next.Contract = e.address[:]
		}
		switch flag := r.cfg.Contract; flag {
		case common.Address{}:
		case e.address:
			next.OverruledContract = nil
		default:
			next.OverruledContract = flag[:]
		}
		next.LogsBlock, next.FinalBlock = uint64(e.status.Head.Number), max(stored.GetFinalBlock(), e.status.Final)
	}
	if r.state != nil {
		next.StateSlot, next.StateWallMs = r.state.Slot, r.state.readAt.UnixMilli()
	}
	isNews := !bytes.Equal(next.GetContract(), stored.GetContract()) ||
		next.GetStateWallMs() != stored.GetStateWallMs() ||
		!bytes.Equal(next.GetOverruledContract(), stored.GetOverruledContract())
	if !proto.Equal(next, stored) && (isNews || hasChanges || d >= forLogs || hasUnreadChange(view)) {
		return next
	}
	return nil
}

// hasUnreadChange reports whether a request of the funding account counts as in flight only because
// the logs of its block are not recorded.
func hasUnreadChange(view *fsm.View) bool {
	for row := range view.PQValidators() {
		s := view.StakeChange(row.GetIssued().GetStakeChange())
		if s.GetState() == fsmpb.StakeChange_STATE_FINAL && view.PQRequestInFlight(row) != nil {
			return true
		}
	}
	return false
}

// propose stores the position last, so that it never covers a row that is missing.
func (r *reader) propose(ctx context.Context, rows []*fsmpb.PQValidator, position *fsmpb.PQChain) error {
	for len(rows) > 0 || position != nil {
		n := min(len(rows), fsm.MaxPQBatch)
		observed := &fsmpb.ObservePQRequests{Validators: rows[:n]}
		rows = rows[n:]
		if len(rows) == 0 {
			observed.Chain, position = position, nil
		}
		cmd := fsmpb.NewCommand(observed)
		cmd.Caller = fsmpb.ControllerCaller(Name)
		if _, err := r.session.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("record the post-quantum requests of the chain: %w", err)
		}
	}
	return nil
}
