package stake

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

// Planner checks stake operations and builds their contract calls. It sends nothing, and works
// without the deposit controller.
type Planner struct {
	Network validator.Network
	// Account is the funding account, zero if the cluster has none.
	Account common.Address
	// Withdrawal is the withdrawal address of new validators; zero with BLS credentials.
	Withdrawal common.Address
	// Allowed lists the withdrawal addresses, besides Withdrawal, whose validators the cluster may
	// top up. While it is empty, a key of the default pool that the cluster paid for can also be
	// topped up for the address of that deposit. See [Planner.checkOwner].
	Allowed []common.Address
	// RPC has the URLs of the execution clients.
	RPC []string
	// Services has the headers and rate limits of those clients. It may be nil.
	Services *outside.Services
}

// Recorded describes a validator based only on the cluster's own transactions. It fails unless the
// cluster has made a final deposit for the key. For any other key, only the beacon chain knows
// whether its deposit was valid, and a top-up after an invalid deposit is lost. Errors wrap
// [ErrImpossible].
func (p *Planner) Recorded(view *fsm.View, pubkey validator.PublicKey) (Validator, error) {
	d := view.Deposit(pubkey[:])
	if d.GetState() != fsmpb.DepositState_DEPOSIT_STATE_FINAL || d.GetChainId() != p.Network.ChainID {
		return Validator{}, impossible(
			"key %s has no finalized deposit from this cluster, and no beacon node (--beacon-api) reports a "+
				"validator for it",
			pubkey)
	}
	if view.Key(pubkey[:]).GetReturned() {
		return Validator{}, impossible("key %s was retired and imported again: a beacon node (--beacon-api) is "+
			"required to determine who owns its validator", pubkey)
	}
	v := Validator{
		PublicKey:   pubkey,
		Credentials: validator.Credentials(d.GetCredentials()),
		BalanceGwei: d.GetAmountGwei(),
	}
	v.Open = view.OpenStakeChangeOf(pubkey[:])
	for s := range view.StakeChangesOf(pubkey[:]) {
		if s.GetState() == fsmpb.StakeChange_STATE_FINAL && bytes.Equal(s.GetOperation().GetTarget(), pubkey[:]) {
			v.Credentials = validator.CompoundingCredentials(v.Owner())
		}
	}
	return v, nil
}

// CanSend reports whether the funding account can send the operation. Any account can pay a top-up.
// The beacon chain accepts the other operations only from the validator's withdrawal address.
func (p *Planner) CanSend(op *fsmpb.StakeOperation, v Validator) bool {
	return p.Account != common.Address{} && (op.GetKind() == fsmpb.StakeOperation_KIND_TOP_UP || v.Owner() == p.Account)
}

// Call builds the contract call for op with [NewCall], using the first execution client that
// responds.
func (p *Planner) Call(ctx context.Context, op *fsmpb.StakeOperation, v Validator) (Call, error) {
	var failures []error
	for _, url := range p.RPC {
		client, err := chain.NewClient(p.Services, url)
		if err != nil {
			return Call{}, err
		}
		call, err := NewCall(ctx, client, p.Network, op, v.Credentials)
		if err == nil || errors.Is(err, ErrImpossible) {
			return call, err
		}
		failures = append(failures, err)
	}
	return Call{}, fmt.Errorf("no execution client answers: %w", errors.Join(failures...))
}
