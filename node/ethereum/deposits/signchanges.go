package deposits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// A stake change is an operation on an existing validator: a top-up, a withdrawal, an exit or a
// consolidation. All but top-ups are "requests", which go to a system contract (EIP-7002,
// EIP-7251). Post-quantum requests have their own rules, in pqsign.go.

// plannedForMS is how long a stake change may wait for its signature, in milliseconds of cluster
// time. After that, the checks of the validator would be outdated, and the operator would no longer
// expect the payment.
const plannedForMS = 10 * 60 * 1000

// maxRequestsInFlight limits the withdrawals, exits and consolidations that are signed but not
// included. Each one raises its contract's fee by up to 6%, and a request offers twice the current
// fee. After twelve requests the fee could have doubled, and the next request would revert.
const maxRequestsInFlight = 8

// StakePlanner returns a planner for the funding account, nil without an execution client.
func (c *Controller) StakePlanner() *stake.Planner {
	if !c.cfg.Configured() {
		return nil
	}
	return &stake.Planner{
		Network:    c.cfg.Network,
		Account:    c.cfg.Funding.Address(),
		Withdrawal: c.cfg.Withdrawal.To,
		Allowed:    c.cfg.AllowedOwners,
		RPC:        c.cfg.RPC,
		Services:   c.cfg.Services,
	}
}

func changesIn(view *fsm.View, state fsmpb.StakeChange_State) (list []*fsmpb.StakeChange) {
	for s := range view.OpenStakeChanges() {
		if s.GetState() == state {
			list = append(list, s)
		}
	}
	return list
}

// expireChanges records a failure for each stake change that was not signed in time.
func (it *depositIteration) expireChanges(ctx context.Context) error {
	for _, s := range changesIn(it.view, fsmpb.StakeChange_STATE_PLANNED) {
		if it.view.Meta().GetClusterTimeMs() < s.GetPlannedAtMs()+plannedForMS {
			break
		}
		cause := cmp.Or(it.view.DepositStatus().GetDetail(), "earlier transactions may be stuck")
		if err := it.failChange(ctx, s, "not signed within 10 minutes: "+cause); err != nil {
			return err
		}
	}
	return nil
}

// signChanges signs planned stake changes and commits them to the Raft log. It does not send them.
// A change that cannot be paid now fails instead of waiting, because an operator is waiting for the
// result and can repeat the change.
func (it *depositIteration) signChanges(ctx context.Context) error {
	view := it.session.View()
	planned := changesIn(view, fsmpb.StakeChange_STATE_PLANNED)
	if len(planned) == 0 || it.isNonceUnsafe(view) {
		return nil
	}
	obstacle := cmp.Or(
		it.checkHealth(),
		it.checkNonces(),
		it.stoppedReason(view),
		it.checkForks(view),
		it.compareSettings(view),
	)
	if obstacle != nil {
		return nil //nolint:nilerr // chooseKeys adds the reason
	}
	for _, s := range planned {
		if isRequest(s) && it.changesInFlight(isRequest) >= maxRequestsInFlight {
			continue
		}
		if err := it.signChange(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func isRequest(s *fsmpb.StakeChange) bool {
	return s.GetOperation().GetKind() != fsmpb.StakeOperation_KIND_TOP_UP && !fsm.IsPQChange(s)
}

// changesInFlight counts the changes of a kind that are signed and not included.
func (it *depositIteration) changesInFlight(isOfKind func(*fsmpb.StakeChange) bool) (n int) {
	for _, s := range changesIn(it.session.View(), fsmpb.StakeChange_STATE_PENDING) {
		if isOfKind(s) && it.isOwnTransaction(s) && s.GetAttempts()[0].GetNonce() >= it.chain.latest {
			n++
		}
	}
	return n
}

func (it *depositIteration) signChange(ctx context.Context, s *fsmpb.StakeChange) error {
	attempt, err := it.attemptChange(ctx, s)
	if err != nil {
		return it.failChange(ctx, s, "not signed: "+err.Error())
	}
	return it.logChange(ctx, s, attempt)
}

func (it *depositIteration) logChange(ctx context.Context, s *fsmpb.StakeChange, attempt *fsmpb.Attempt) error {
	if _, err := it.session.Propose(ctx, signedChange(s, attempt)); err != nil {
		return fmt.Errorf("log %s: %w", describeTransaction(s), err)
	}
	it.log.Info("stake change signed", "id", s.GetId(), "nonce", attempt.GetNonce())
	return nil
}

func signedChange(s *fsmpb.StakeChange, a *fsmpb.Attempt) *fsmpb.Command {
	return fsmpb.NewCommand(&fsmpb.SignStakeChange{Id: s.GetId(), Attempt: a})
}

// attemptChange checks the limits and the balance, simulates the transaction, and signs it with the
// account's next nonce.
func (it *depositIteration) attemptChange(ctx context.Context, s *fsmpb.StakeChange) (*fsmpb.Attempt, error) {
	view := it.session.View()
	if err := it.checkChange(view, s); err != nil {
		return nil, err
	}
	fees, w := feesNow(it.chain, it.cfg.feeLimit(stake.GasLimit))
	if w != nil {
		return nil, w
	}
	call, err := stake.NewCall(ctx, it.client, it.cfg.Network, s.GetOperation(),
		validator.Credentials(s.GetCredentials()))
	if err != nil {
		return nil, err
	}
	need, err := it.reservedWei(view)
	if err != nil {
		return nil, err
	}
	need.Add(need, call.Wei).Add(need, new(big.Int).Mul(fees.capWei, big.NewInt(stake.GasLimit)))
	if need.Cmp(it.chain.balance) > 0 {
		return nil, fmt.Errorf("funding account %s has %s ETH and needs %s ETH: add ETH",
			it.cfg.Funding.Address(), format.ETH(it.chain.balance), format.ETH(need))
	}
	pay := payment{name: describeTransaction(s), to: call.To, gas: stake.GasLimit, input: call.Input, wei: call.Wei}
	var gas quantity
	if err := it.client.All(ctx, estimateGasCall(it.cfg, pay, &gas)); err != nil {
		return nil, fmt.Errorf("simulate the transaction: %w", err)
	}
	if gas > stake.GasLimit {
		return nil, fmt.Errorf("the transaction needs %d gas, expected at most %d", uint64(gas), stake.GasLimit)
	}
	return it.signTransaction(ctx, pay, it.account(view).GetNextNonce(), fees)
}

// checkChange checks a stake change against this leader's settings. The settings that limit
// deposits also limit top-ups.
func (it *depositIteration) checkChange(view *fsm.View, s *fsmpb.StakeChange) error {
	if !it.isOwnTransaction(s) {
		return fmt.Errorf("it was planned for funding account 0x%x on chain %d, which the leader does not use",
			s.GetAccount(), s.GetChainId())
	}
	// Check the validator that receives the stake. In a consolidation, that is the target
	// validator. The withdrawal credentials stored in s can be used for the target too, because
	// source and target have the same owner.
	credentials := validator.Credentials(s.GetCredentials())
	if _, err := it.StakePlanner().CheckReceiver(view, s.GetOperation(), credentials); err != nil {
		return err
	}
	if isRequest(s) && view.IsAfterIzar() && len(s.GetOperation().GetIzarKey()) == 0 {
		return errors.New("it was planned before the Izar fork, which ignores its BLS key: repeat the command")
	}
	if s.GetOperation().GetKind() != fsmpb.StakeOperation_KIND_TOP_UP {
		return nil
	}
	if it.cfg.Off {
		return errors.New("deposits are disabled on the leader (--deposits off)")
	}
	if it.cfg.Izar.Applies() {
		return errors.New(izar.Explain(view))
	}
	depositCount := it.toDepositCount(s.GetOperation().GetAmountGwei())
	if left, _ := it.depositsLeftToday(view); depositCount > left {
		remedy := "later"
		if depositCount > it.cfg.MaxPerDay {
			remedy = "raise the limit"
		}
		return fmt.Errorf("it counts as %s, and --max-deposits-per-day %d leaves %d: top up less, or %s",
			format.Plural(depositCount, "deposit"), it.cfg.MaxPerDay, left, remedy)
	}
	return nil
}

func (it *depositIteration) failChange(ctx context.Context, s *fsmpb.StakeChange, reason string) error {
	return it.finishChange(ctx, s, &fsmpb.FinishStakeChange{To: fsmpb.StakeChange_STATE_FAILED, Reason: reason})
}
