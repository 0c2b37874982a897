package deposits

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

// This file signs the post-quantum requests (EIP-8483). They are stake changes, and are sent and
// replaced like the others. But there can be tens of thousands, and a validator without one is
// exited at Izar, so these rules differ:
//
//   - They are signed last in an iteration, whatever holds deposits back, and leave the gas for one
//     other stake change in the account.
//   - They wait for money and for lower fees, and never expire. One fails only if it has become
//     wrong or pointless.
//   - A source is signed only after the logs show its target's request. The chain would ignore it
//     if that request reverted.

const (
	// maxPQInFlight limits the requests that are signed and not included. They fit into one block,
	// so they hardly delay a later transaction, and 10,000 take two hours.
	maxPQInFlight = DefaultInFlight
	// maxPQOutcomes limits how many requests get their outcome in one iteration.
	maxPQOutcomes = 64
	// pqSignerPause follows a failure of the signer. One that hangs would delay every iteration.
	pqSignerPause = time.Minute
)

// pqSender is what the signing of post-quantum requests keeps between iterations.
type pqSender struct {
	reading *pqReading
	// signerFailure is why nothing is signed until signerRetryAt.
	signerFailure error
	signerRetryAt time.Time
}

// noteAccountChecked marks the step from which on stake changes may be signed.
func (it *depositIteration) noteAccountChecked(context.Context) error {
	it.accountChecked = true
	return nil
}

// sendPQRequests signs and sends the next requests. It records in pqWait why they wait.
func (it *depositIteration) sendPQRequests(ctx context.Context) error {
	if !it.accountChecked || !hasAny(it.session.View().PlannedPQChanges()) {
		return nil
	}
	signed, err := it.signPQRequests(ctx)
	if w, is := errors.AsType[*waiting.Reason](err); is && ctx.Err() == nil {
		it.pqWait, err = w, nil
	}
	if err != nil || signed == 0 {
		return err
	}
	return it.addIfReason(it.send(ctx))
}

func (it *depositIteration) signPQRequests(ctx context.Context) (signed int, err error) {
	view := it.session.View()
	if w := it.pqObstacle(view); w != nil {
		return 0, w
	}
	if it.cfg.Now().Before(it.pqSender.signerRetryAt) {
		return 0, it.pqSender.signerFailure
	}
	slots := maxPQInFlight - it.changesInFlight(fsm.IsPQChange)
	if slots <= 0 {
		return 0, nil
	}
	fees, w := feesNow(it.chain, it.cfg.feeLimit(stake.PQGasLimit))
	if w != nil {
		return 0, w
	}
	slots, err = it.affordablePQRequests(view, fees, slots)
	if err != nil {
		return 0, err
	}
	isCurrent, err := it.awaitPQLogs(ctx)
	if err != nil || !isCurrent {
		return 0, err
	}
	chosen, err := it.choosePQRequests(ctx, slots)
	if err != nil {
		return 0, err
	}
	return it.signChosen(ctx, chosen, fees)
}

// pqObstacle leaves out the checks that only protect money: a restore's hold, the wait for Izar,
// --deposits off, the daily limits and the other members' settings.
func (it *depositIteration) pqObstacle(view *fsm.View) *waiting.Reason {
	account := it.account(view)
	switch {
	case account == nil:
		return waiting.For(waiting.Unconfigured, "the leader has no funding account: set --funding-keystore")
	case account.GetStop() != nil:
		return waiting.For(waiting.Stopped, "the funding account is stopped until you run keysteward deposits resume")
	case it.isNonceUnsafe(view):
		return waiting.For(waiting.ForeignTransaction, "the funding account's next nonce is uncertain")
	case it.pqPhase() == pq.PhaseUnknown:
		return waiting.For(waiting.BeaconUnreachable,
			"no beacon node has reported the chain's forks yet: check --beacon-api")
	}
	return cmp.Or(it.checkHealth(), it.checkNonces(), it.checkForks(view))
}

func (it *depositIteration) pqPhase() pq.Phase {
	if it.cfg.PQPhase == nil {
		return pq.PhaseOpen
	}
	return it.cfg.PQPhase()
}

// affordablePQRequests returns for how many requests, up to wanted, the account can pay. Its error
// is a reason to wait if that is none.
func (it *depositIteration) affordablePQRequests(view *fsm.View, f fees, wanted int) (int, error) {
	need, err := it.reservedWei(view)
	if err != nil {
		return 0, err
	}
	hasInFlight := need.Sign() > 0
	// The second share of gas is for higher fees, and for the contract's fee of an exit.
	need.Add(need, new(big.Int).Mul(f.capWei, big.NewInt(2*stake.GasLimit)))
	each := new(big.Int).Mul(f.capWei, big.NewInt(stake.PQGasLimit))
	n := 0
	for n < wanted && need.Add(need, each).Cmp(it.chain.balance) <= 0 {
		n++
	}
	if n > 0 || hasInFlight {
		return n, nil
	}
	return 0, waiting.For(waiting.InsufficientFunds,
		"funding account %s has %s ETH, and needs %s ETH for the next request and a reserve for an exit: add ETH",
		it.cfg.Funding.Address(), format.ETH(it.chain.balance), format.ETH(need))
}

// choosePQRequests returns the first planned requests that can be signed now, and records a failure
// for those that never can.
func (it *depositIteration) choosePQRequests(ctx context.Context, most int) (chosen []*fsmpb.StakeChange, err error) {
	view := it.session.View()
	phase := it.pqPhase()
	failed := 0
	for s := range view.PlannedPQChanges() {
		if len(chosen) == most || failed == maxPQOutcomes {
			break
		}
		if awaitsTarget(view, s) {
			continue
		}
		fault := it.faultOfPQRequest(view, s, phase)
		if fault == "" {
			chosen = append(chosen, s)
			continue
		}
		failed++
		err = it.failChange(ctx, s, "not signed: "+fault)
		if err != nil {
			return nil, err
		}
	}
	return chosen, nil
}

func awaitsTarget(view *fsm.View, s *fsmpb.StakeChange) bool {
	target := s.GetOperation().GetPqRequest().GetTarget()
	if len(target) == 0 {
		return false
	}
	row := view.PQValidator(target)
	inFlight := view.PQRequestInFlight(row)
	return inFlight != nil && !proto.Equal(inFlight, fsm.PQRequestOnChain(row))
}

// faultOfPQRequest returns why a planned request must never be signed, or "".
func (it *depositIteration) faultOfPQRequest(view *fsm.View, s *fsmpb.StakeChange, phase pq.Phase) string {
	op := s.GetOperation()
	target := op.GetPqRequest().GetTarget()
	switch contract := view.PQChain().GetContract(); {
	case !it.isOwnTransaction(s):
		return fmt.Sprintf("it was planned for funding account 0x%x on chain %d, which the leader does not use",
			s.GetAccount(), s.GetChainId())
	case !bytes.Equal(op.GetContract(), contract):
		return fmt.Sprintf("the registration contract is now at 0x%x: run keysteward pq register again", contract)
	case fsm.HasExitEpoch(view.Key(op.GetPubkey())):
		return "the validator is exiting"
	case len(target) > 0 && fsm.HasExitEpoch(view.Key(target)):
		return "the target is exiting: plan again"
	}
	if refusal := view.RefusePQChange(s); refusal != nil {
		return refusaltext.Of(refusal.Detail)
	}
	return phase.Forbids(pq.HasWorkingRequest(view, op.GetPubkey()))
}

// signChosen simulates the requests, and signs those that the contract takes.
func (it *depositIteration) signChosen(ctx context.Context, chosen []*fsmpb.StakeChange, f fees) (int, error) {
	view := it.session.View()
	payments := make([]payment, len(chosen))
	gas := make([]quantity, len(chosen))
	calls := make([]rpc.BatchElem, len(chosen))
	for i, s := range chosen {
		op := s.GetOperation()
		proof := view.PQKey(op.GetPqRequest().GetPublicKey()).GetTrees().GetProof()
		payments[i] = payment{
			name: describeTransaction(s), to: common.BytesToAddress(op.GetContract()), gas: stake.PQGasLimit,
			input: pq.Calldata(op.GetPubkey(), op.GetPqRequest(), proof), wei: new(big.Int),
		}
		calls[i] = estimateGasCall(it.cfg, payments[i], &gas[i])
	}
	err := it.client.Batch(ctx, calls)
	signed := 0
	for i := 0; err == nil && i < len(chosen); i++ {
		switch failure := calls[i].Error; {
		case stake.IsRevert(failure):
			err = it.failChange(ctx, chosen[i], "not signed: the contract refuses it: registration may have closed")
		case failure != nil:
			err = waiting.For(waiting.ChainUnreachable, "execution client %s cannot simulate %s: %v",
				it.client.URL, payments[i].name, failure)
		case gas[i] > stake.PQGasLimit:
			err = waiting.For(waiting.ContractReverts, "%s needs %d gas, expected at most %d: check the address of "+
				"the contract, and upgrade Keysteward", payments[i].name, uint64(gas[i]), stake.PQGasLimit)
		default:
			err = it.signPQRequest(ctx, chosen[i], payments[i], f)
			signed++
		}
	}
	return signed, err
}

func (it *depositIteration) signPQRequest(ctx context.Context, s *fsmpb.StakeChange, pay payment, f fees) error {
	attempt, err := it.signTransaction(ctx, pay, it.account(it.session.View()).GetNextNonce(), f)
	if err != nil {
		it.pqSender.signerFailure, it.pqSender.signerRetryAt = err, it.cfg.Now().Add(pqSignerPause)
		return err
	}
	return it.logChange(ctx, s, attempt)
}

// withPQWait adds why post-quantum requests wait to the reason why deposits do, which may be empty.
// That reason keeps its code, because pods act on it.
func (it *depositIteration) withPQWait(deposits waiting.Reason) waiting.Reason {
	if it.pqWait == nil {
		return deposits
	}
	text := waiting.PQPrefix + it.pqWait.Detail
	if deposits.Code == "" {
		return waiting.Reason{Code: waiting.PQRequests, Detail: text}
	}
	deposits.Detail += "; " + text
	return deposits
}
