package deposits

import (
	"context"
	"errors"
	"math/big"
	"slices"
	"strconv"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// stakedScene returns a scene with one compounding validator of 64 ETH, which its funding account
// owns.
func stakedScene(t *testing.T, c *chaintest.Chain, number int) (s *scene, key []byte) {
	t.Helper()
	return stakedSceneAt(t, c, number, fsm.FeatureLevel)
}

func stakedSceneAt(t *testing.T, c *chaintest.Chain, number int, level uint32) (s *scene, key []byte) {
	t.Helper()
	s = newScene(t, c, number, func(cfg *Config) {
		cfg.Withdrawal = Withdrawal{Kind: Compounding, To: cfg.Funding.Address()}
		cfg.AmountGwei = 64 * validator.GweiPerETH
		cfg.ReplaceAfter = 1
	})
	s.Propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: level}))
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(1)
	return s, s.Machine.View().Allocation("default", "a").GetKeys()[0]
}

func (s *scene) planChange(id string, op *fsmpb.StakeOperation) {
	s.t.Helper()
	s.Propose(fsmpb.NewCommand(&fsmpb.PlanStakeChange{
		Id: id, Operation: op, ChainId: chaintest.SimulatedChainID, Account: s.address().Bytes(),
		Credentials: s.Machine.View().Deposit(op.GetPubkey()).GetCredentials(),
	}))
}

func topUpOf(key []byte, eth uint64) *fsmpb.StakeOperation {
	return &fsmpb.StakeOperation{
		Kind:       fsmpb.StakeOperation_KIND_TOP_UP,
		Pubkey:     key,
		AmountGwei: eth * validator.GweiPerETH,
	}
}

// completeChange runs a new leader until the change has an outcome, which must be this one.
func (s *scene) completeChange(id string, want fsmpb.StakeChange_State) *fsmpb.StakeChange {
	s.t.Helper()
	d := s.controller()
	leader := s.Begin()
	for range 2 + s.cfg.Confirmations {
		s.runUntilStable(d, leader)
	}
	change := s.Machine.View().StakeChange(id)
	require.Equal(s.t, want, change.GetState(), "%s; %s", change.GetReason(), s.Detail())
	require.NoError(s.t, s.Machine.View().Check())
	return change
}

// paidETH returns the amounts of the key's DepositEvents.
func (s *scene) paidETH(key []byte) (amounts []uint64) {
	for _, event := range s.Events() {
		if event.PublicKey == validator.PublicKey(key) {
			amounts = append(amounts, event.AmountGwei/validator.GweiPerETH)
		}
	}
	return amounts
}

// A block's header commits to the requests that the system contracts pass to the beacon chain
// (EIP-7685).
func TestStakeChangesReachTheBeaconChain(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		s, key := stakedScene(t, c, 1)
		target := slices.Repeat([]byte{7}, fsm.PubkeyLength)
		for id, c := range map[string]struct {
			op   *fsmpb.StakeOperation
			kind byte
			rest []byte // amounts are little endian here
		}{
			"withdrawal": {
				&fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_WITHDRAWAL, AmountGwei: 0x0102},
				1,
				[]byte{2, 1, 0, 0, 0, 0, 0, 0},
			},
			"exit": {&fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT}, 1, make([]byte, 8)},
			"consolidation": {
				&fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_CONSOLIDATION, Target: target}, 2, target,
			},
		} {
			c.op.Pubkey = key
			s.planChange(id, c.op)
			change := s.completeChange(id, fsmpb.StakeChange_STATE_FINAL)
			header, err := s.Client.HeaderByNumber(t.Context(), new(big.Int).SetUint64(change.GetBlockNumber()))
			require.NoError(t, err)
			require.Equal(t,
				types.CalcRequestsHash([][]byte{slices.Concat([]byte{c.kind}, s.address().Bytes(), key, c.rest)}),
				*header.RequestsHash, id)
		}
	})
}

// The client rejects the first attempt, so the steps include a replacement.
func testTopUpIsPaidOnce(t *testing.T, stride int) {
	t.Helper()
	topUpWithFaults(t, stride, func(s *scene) {
		s.Front.Refusing(func(call chaintest.Call) bool {
			return isSending(call) && len(s.Machine.View().StakeChange("x").GetAttempts()) == 1
		})
	})
}

// The steps include a replacement with a lower fee cap.
func testOverpricedTopUpIsPaidOnce(t *testing.T, stride int) {
	t.Helper()
	topUpWithFaults(t, stride, func(s *scene) { s.signChangeAt("x", 1201) })
}

// topUpWithFaults calls prepare after the top-up "x" is planned.
func topUpWithFaults(t *testing.T, stride int, prepare func(*scene)) {
	t.Helper()
	for _, fault := range []string{"killed before a step", "killed after a step", "paused"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			c := chaintest.NewChain(t)
			step := 1
			for topUpWithFault(t, c, fault, step, prepare) {
				step += stride
			}
			require.Greater(t, step, 10)
		})
	}
}

func topUpWithFault(t *testing.T, c *chaintest.Chain, fault string, step int, prepare func(*scene)) (reached bool) {
	t.Helper()
	s, key := stakedScene(t, c, step)
	s.planChange("x", topUpOf(key, 5))
	prepare(s)
	return s.withFault(fault, step, func() {
		s.planChange("x", topUpOf(key, 5)) // the operator repeats it
		s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
	}, func() {
		require.Equal(t, []uint64{64, 5}, s.paidETH(key), "step %d", step)
		require.Empty(t, s.Status(), "an own top-up is no third-party deposit")
	})
}

// withFault runs a leader up to a fault at one step. Then it calls complete, lets a paused leader
// continue, and calls check.
func (s *scene) withFault(fault string, step int, complete, check func()) (reached bool) {
	t := s.t
	t.Helper()
	ctx, die := context.WithCancel(t.Context())
	defer die()
	paused, wake := context.WithCancel(t.Context())
	defer wake()
	x := newTrap(step, func() bool { die(); return false })
	leader := s.Begin()
	d := s.controller()
	if fault == "paused" {
		x.spring = func() bool { <-paused.Done(); return true }
	}
	if fault == "killed after a step" {
		x.after(s.Front, leader)
	} else {
		x.before(s.Front, leader)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		x.run(ctx, s, d, leader)
	}()
	select {
	case <-x.sprung:
	case <-ended:
	}
	s.Front.Hook(nil, nil)
	s.Front.Refusing(nil)
	complete()
	wake()
	<-ended
	s.mine()
	check()
	return x.isSprung()
}

func TestTopUpSharesNoncesWithDepositsAndSurvivesAReorg(t *testing.T) {
	t.Parallel()
	chaintest.OnEachFork(t, func(t *testing.T, c *chaintest.Chain) {
		s, key := stakedScene(t, c, 1)
		s.cfg.Confirmations = 3
		s.planChange("x", topUpOf(key, 5))
		s.Ask("b", 1)
		d := s.controller()
		leader := s.Begin()
		start := s.Head().Hash()
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		require.EqualValues(t, 3, s.Count())
		s.reorg(start, 2)
		require.EqualValues(t, 1, s.Count())
		s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
		require.Equal(t, []uint64{64, 5}, s.paidETH(key))
		require.NotNil(t, s.Machine.View().Allocation("default", "b"))
	})
}

func TestStakeChangeWithATakenNonceIsNeverRepeated(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	s.planChange("x", topUpOf(key, 5))
	s.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_sendRawTransaction" })
	require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
	s.steal()
	s.Front.Refusing(nil)
	s.completeChange("x", fsmpb.StakeChange_STATE_UNKNOWN)
	require.Equal(t, string(waiting.Stopped), s.Status())
	s.Resume()
	s.planChange("x", topUpOf(key, 5))
	s.completeChange("x", fsmpb.StakeChange_STATE_UNKNOWN)
	require.Equal(t, []uint64{64}, s.paidETH(key))
}

func TestTopUpsObeyTheLimitsOfDeposits(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	requireFails := func(id string, eth uint64, reason string) {
		s.planChange(id, topUpOf(key, eth))
		require.Contains(t, s.completeChange(id, fsmpb.StakeChange_STATE_FAILED).GetReason(), reason)
	}
	requireFails("more than the balance", 2_000_000, "add ETH")
	s.cfg.Off = true
	requireFails("x", 65, "--deposits off")
	s.cfg.Off = false
	s.cfg.MaxPerDay = 2
	requireFails("x", 65, "counts as 2 deposits")
	s.cfg.MaxPerDay = 3
	s.planChange("x", topUpOf(key, 65))
	for range 10 {
		s.Propose(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	}
	requireFails("x", 65, "within 10 minutes")
	s.planChange("x", topUpOf(key, 65))
	s.Ask("b", 1)
	s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
	require.Equal(t, string(waiting.DailyLimit), s.Status())
	require.Equal(t, []uint64{64, 65}, s.paidETH(key))
}

func TestRequestFeeFollowsTheQueueUpToALimit(t *testing.T) {
	t.Parallel()
	queue := func(code []byte, excess int64) types.Account { // the fee is e^(excess/17) wei
		return types.Account{
			Nonce:   1,
			Code:    code,
			Balance: common.Big0,
			Storage: map[common.Hash]common.Hash{{}: common.BigToHash(big.NewInt(excess))},
		}
	}
	s, key := stakedScene(t, chaintest.NewChain(t, func(alloc types.GenesisAlloc) {
		alloc[params.WithdrawalQueueAddress] = queue(params.WithdrawalQueueCode, 500)
		alloc[params.ConsolidationQueueAddress] = queue(params.ConsolidationQueueCode, 700)
	}), 1)
	s.planChange("x", &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: key})
	s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
	_, err := s.controller().StakePlanner().Call(t.Context(),
		&fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_CONSOLIDATION, Pubkey: key, Target: key},
		stake.Validator{})
	require.ErrorIs(t, err, stake.ErrFeeTooHigh)
}

func TestLeaderChecksTheReceiverAgain(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	s.cfg.Withdrawal.To = [20]byte{1}
	s.cfg.AllowedOwners = []common.Address{{2}}
	s.planChange("a", topUpOf(key, 1))
	require.Contains(t, s.completeChange("a", fsmpb.StakeChange_STATE_FAILED).GetReason(),
		"--allowed-withdrawal-addresses")
	require.Equal(t, []uint64{64}, s.paidETH(key))
}

func TestIgnoredRequestFailsOnceItHasLeftTheQueue(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	var passed []bool
	s.cfg.Judge = func(_ context.Context, r beacon.Request) (beacon.Verdict, error) {
		passed = append(passed, !r.Passed.IsZero())
		switch {
		case len(passed) == 1:
			return beacon.Verdict{}, errors.New("the beacon node is down")
		case r.Passed.IsZero():
			return beacon.Verdict{Kind: fsmpb.Verdict_VERDICT_AWAITED}, nil
		}
		return beacon.Verdict{Kind: fsmpb.Verdict_VERDICT_IGNORED, Reason: "no exit"}, nil
	}
	for sender := range 9 { // Each block takes two requests from the queue.
		s.Pay(chaintest.AccountKey(10+sender), params.ConsolidationQueueAddress,
			big.NewInt(params.GWei), make([]byte, 96))
	}
	s.planChange("a", &fsmpb.StakeOperation{
		Kind:   fsmpb.StakeOperation_KIND_CONSOLIDATION,
		Pubkey: key,
		Target: make([]byte, 48),
	})
	d := s.controller()
	leader := s.Begin()
	for range 8 {
		require.NoError(t, d.iterate(t.Context(), leader))
		s.mine()
	}
	require.Equal(t, []bool{false, false, false, false, true}, passed)
	change := s.completeChange("a", fsmpb.StakeChange_STATE_FAILED)
	require.Equal(t, fsmpb.Verdict_VERDICT_IGNORED, change.GetVerdict())
	require.Equal(t, "no exit", change.GetReason())
	require.False(t, fsm.CanPlanAgain(change))
}

func TestRequestsAreSignedAsFastAsBlocksIncludeThem(t *testing.T) {
	t.Parallel()
	const keys = maxRequestsInFlight + 2
	s, _ := stakedScene(t, chaintest.NewChain(t), 1)
	s.Ask("b", keys)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	for i, key := range s.Machine.View().Allocation("default", "b").GetKeys() {
		s.planChange(strconv.Itoa(i), &fsmpb.StakeOperation{
			Kind:   fsmpb.StakeOperation_KIND_CONSOLIDATION,
			Pubkey: key,
			Target: key,
		})
	}
	for range 2 {
		require.NoError(t, d.iterate(t.Context(), leader))
		require.Len(t, changesIn(s.Machine.View(), fsmpb.StakeChange_STATE_PLANNED), 2)
	}
	s.mine()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Empty(t, changesIn(s.Machine.View(), fsmpb.StakeChange_STATE_PLANNED))
}
