package deposits

import (
	"encoding/json"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// spike makes the client report a base fee, until Front.Changing is called again.
func (s *scene) spike(baseFeeGwei int64) {
	s.Front.Changing(func(_ chaintest.Call, result json.RawMessage) json.RawMessage {
		var block map[string]any
		if json.Unmarshal(result, &block) != nil || block["baseFeePerGas"] == nil {
			return result
		}
		block["baseFeePerGas"] = hexutil.EncodeBig(gwei(baseFeeGwei))
		changed, err := json.Marshal(block)
		if err != nil {
			panic(err)
		}
		return changed
	})
}

// signChangeAt logs an attempt with any fee cap, as older versions did.
func (s *scene) signChangeAt(id string, capGwei int64) *types.Transaction {
	s.t.Helper()
	change := s.Machine.View().StakeChange(id)
	call, err := stake.NewCall(s.t.Context(), nil, s.cfg.Network, change.GetOperation(),
		validator.Credentials(change.GetCredentials()))
	require.NoError(s.t, err)
	it := &depositIteration{Controller: &Controller{cfg: s.cfg}}
	it.chain.Head = &chain.Block{Number: quantity(s.Head().Number.Uint64())}
	pay := payment{to: call.To, gas: stake.GasLimit, input: call.Input, wei: call.Wei}
	f := fees{capWei: gwei(capGwei), tipWei: gwei(int64(len(change.GetAttempts()) + 2))}
	attempt, err := it.signTransaction(s.t.Context(), pay, s.Nonce(s.address()), f)
	require.NoError(s.t, err)
	s.Propose(signedChange(change, attempt))
	tx := new(types.Transaction)
	require.NoError(s.t, tx.UnmarshalBinary(attempt.GetRaw()))
	return tx
}

func requireBelowOneETH(t rapid.TB, capWei *big.Int, gas uint64) {
	t.Helper()
	fee := new(big.Int).Mul(capWei, new(big.Int).SetUint64(gas))
	require.Negative(t, fee.Cmp(chaintest.Ether(1)), "%d gas at %s wei", gas, capWei)
}

func TestNoFeesReachOneETH(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		wei := rapid.Uint64Range(1, 10_000*params.GWei)
		gas := rapid.SampledFrom([]uint64{gasLimit, stake.GasLimit}).Draw(t, "gas")
		cfg := Config{MaxFeeWei: wei.Draw(t, "flag")}
		onChain := chainView{tip: new(big.Int).SetUint64(wei.Draw(t, "tip"))}
		onChain.Head = &chain.Block{BaseFee: (*hexutil.Big)(new(big.Int).SetUint64(wei.Draw(t, "base")))}
		earlier := &fsmpb.Attempt{FeeCapWei: wei.Draw(t, "earlier cap"), TipWei: wei.Draw(t, "earlier tip")}
		limit := cfg.feeLimit(gas)
		for _, f := range []fees{feesOf(onChain, limit), feesAbove(earlier, onChain, limit)} {
			requireBelowOneETH(t, f.capWei, gas)
			require.LessOrEqual(t, f.capWei.Uint64(), cfg.MaxFeeWei)
		}
	})
}

func TestFeeSpikeDoesNotBlockTheFundingAccount(t *testing.T) {
	t.Parallel()
	s, key := stakedScene(t, chaintest.NewChain(t), 1)
	s.spike(1000)
	s.planChange("x", topUpOf(key, 5))
	require.Contains(t, s.completeChange("x", fsmpb.StakeChange_STATE_FAILED).GetReason(), "1 ETH")

	s.spike(300)
	s.Front.Refusing(isSending)
	s.planChange("x", topUpOf(key, 5))
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.spike(600)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.FeeCapReached), s.Status(), s.Detail())
	attempts := s.Machine.View().StakeChange("x").GetAttempts()
	require.Len(t, attempts, 2)
	requireBelowOneETH(t, new(big.Int).SetUint64(attempts[1].GetFeeCapWei()), stake.GasLimit)

	s.Front.Changing(nil)
	s.Front.Refusing(nil)
	s.Ask("b", 1)
	s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
	require.NotNil(t, s.Machine.View().Allocation("default", "b"))
}

func TestDepositStaysBelowOneETHWithAHighMaximumFee(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.MaxFeeWei = 10_000 * params.GWei })
	s.spike(2000)
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	s.requirePaid(1)
}

func TestOverpricedChangeIsSignedAgainAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	s, key := stakedSceneAt(t, chaintest.NewChain(t), 1, fsm.NetworkChangeLevel)
	s.cfg.ReplaceAfter = 1000
	s.planChange("x", topUpOf(key, 5))
	refused := s.signChangeAt("x", 1201)
	s.Ask("b", 1)

	s.RaiseFeatureLevel()
	s.spike(1100)
	require.Len(t, s.completeChange("x", fsmpb.StakeChange_STATE_PENDING).GetAttempts(), 1,
		"no lower cap could be included")

	s.Front.Changing(nil)
	attempts := s.completeChange("x", fsmpb.StakeChange_STATE_FINAL).GetAttempts()
	require.Len(t, attempts, 2)
	require.Equal(t, refused.Hash().Bytes(), attempts[0].GetTxHash())
	require.Equal(t, []uint64{64, 5}, s.paidETH(key))
	require.NotNil(t, s.Machine.View().Allocation("default", "b"))
	require.Empty(t, s.Status(), s.Detail())
}

func TestLoweredFeesAndEarlierAttemptsPayOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		earlierIsMined bool
		included       int
	}{
		"the lowered attempt outbids the one in the pool": {included: 2},
		"an earlier attempt is included":                  {earlierIsMined: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, key := stakedScene(t, chaintest.NewChain(t), 1)
			s.planChange("x", topUpOf(key, 5))
			require.NoError(t, s.Client.SendTransaction(t.Context(), s.signChangeAt("x", 300)))
			s.signChangeAt("x", 1201)
			if c.earlierIsMined {
				s.Front.Refusing(isSending)
			}
			require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
			change := s.completeChange("x", fsmpb.StakeChange_STATE_FINAL)
			require.Len(t, change.GetAttempts(), 3)
			require.Equal(t, change.GetAttempts()[c.included].GetTxHash(), change.GetTxHash())
			require.Equal(t, []uint64{64, 5}, s.paidETH(key))
		})
	}
}
