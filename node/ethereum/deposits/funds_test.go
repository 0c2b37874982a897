package deposits

import (
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/params"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

func wei(t *testing.T, text string) *big.Int {
	t.Helper()
	n, ok := new(big.Int).SetString(text, 10)
	require.True(t, ok, "%q is no number", text)
	return n
}

func TestFundsAreExact(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), chaintest.PoorAccount, func(cfg *Config) { cfg.InFlight = 2 })
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(70), nil)
	s.mine()
	s.Ask("a", 5)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	f := s.Machine.View().DepositStatus().GetFunds()
	require.Equal(t, chaintest.Ether(70).String(), f.GetBalanceWei())
	require.Equal(t, s.address().Bytes(), f.GetAccount())
	require.Equal(t, uint64(chaintest.SimulatedChainID), f.GetChainId())
	require.Equal(t, s.Head().Number.Uint64(), f.GetBlock())
	require.GreaterOrEqual(t, wei(t, f.GetGasPriceWei()).Cmp(s.Head().BaseFee), 0)

	// This iteration signed two: they are in flight now.
	require.Equal(t, uint64(3), f.GetWaiting())
	inFlight := wei(t, f.GetInFlightWei())
	waiting := wei(t, f.GetWaitingWei())
	missing := wei(t, f.GetMissingWei())
	require.Positive(t, inFlight.Cmp(chaintest.Ether(64)))
	require.Negative(t, inFlight.Cmp(chaintest.Ether(65)))
	one := new(big.Int).Div(waiting, big.NewInt(3))
	gas := new(big.Int).Sub(one, chaintest.Ether(32))
	require.Zero(t, new(big.Int).Mod(gas, big.NewInt(gasLimit)).Sign(), "all of the gas at the cap")
	require.Positive(t, gas.Sign())
	require.Equal(t, new(big.Int).Sub(new(big.Int).Add(inFlight, waiting), chaintest.Ether(70)), missing)
	require.InEpsilon(t, weiToFloat(missing),
		testutil.ToFloat64(d.metrics.costs.WithLabelValues(s.address().Hex(), "missing")), 1e-9)
	require.InEpsilon(t, weiToFloat(waiting),
		testutil.ToFloat64(d.metrics.costs.WithLabelValues(s.address().Hex(), "waiting")), 1e-9)
	require.Positive(t, testutil.ToFloat64(d.metrics.gas.WithLabelValues()))
}

// The gas price changes with every block.
func TestFundsUpdatesAreLimited(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Now = func() time.Time { return now } })
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	logged := func() bool {
		t.Helper()
		before := s.Machine.View().Meta().GetAppliedIndex()
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
		return s.Machine.View().Meta().GetAppliedIndex() > before
	}
	for range 5 {
		require.False(t, logged(), "an entry for each block")
		now = now.Add(detailInterval)
	}
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(1), nil)
	require.True(t, logged())
	require.Equal(t, new(big.Int).Add(chaintest.Ether(1_000_000), chaintest.Ether(1)).String(),
		s.Machine.View().DepositStatus().GetFunds().GetBalanceWei())
	s.Pay(chaintest.AccountKey(chaintest.Stranger), s.address(), chaintest.Ether(1), nil)
	require.False(t, logged(), "twice within the pause")
	now = now.Add(detailInterval)
	require.True(t, logged())
	now = now.Add(gasInterval)
	require.True(t, logged(), "the price of gas is of yesterday")
}

func TestFundsAreUpdatedOnlyOnAChange(t *testing.T) {
	t.Parallel()
	old := &fsmpb.Funds{BalanceWei: "1", GasPriceWei: "7", Block: 3, WallMs: 9}
	for name, test := range map[string]struct {
		now   *fsmpb.Funds
		since time.Duration
		want  bool
	}{
		"nothing was seen":     {nil, time.Hour, false},
		"the same, later":      {&fsmpb.Funds{BalanceWei: "1", GasPriceWei: "7", Block: 4}, time.Hour, false},
		"gas":                  {&fsmpb.Funds{BalanceWei: "1", GasPriceWei: "8"}, gasInterval - 1, false},
		"gas after a while":    {&fsmpb.Funds{BalanceWei: "1", GasPriceWei: "8"}, gasInterval, true},
		"balance":              {&fsmpb.Funds{BalanceWei: "2"}, detailInterval, true},
		"balance at once":      {&fsmpb.Funds{BalanceWei: "2"}, detailInterval - 1, false},
		"last deposit final":   {&fsmpb.Funds{BalanceWei: "0", InFlightWei: "0"}, countInterval, true},
		"another limit":        {&fsmpb.Funds{BalanceWei: "1", MaxPerDay: 1}, 0, true},
		"deposits are now off": {&fsmpb.Funds{BalanceWei: "1", DepositsOff: true}, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.want, fundsChanged(old, test.now, test.since))
			require.Equal(t, test.now != nil, fundsChanged(nil, test.now, 0), "the first one")
		})
	}
}

func TestMaxCostOfADeposit(t *testing.T) {
	t.Parallel()
	s := &scene{Cluster: statetest.NewCluster(t), t: t, cfg: Config{AmountGwei: 2_048_000_000_000}}
	p := &depositIteration{Controller: s.controller(), session: s.Begin()}
	got := p.maxCost(&fsmpb.Key{}, fees{capWei: big.NewInt(3 * params.GWei)})
	require.Equal(t, new(big.Int).Add(chaintest.Ether(2048), big.NewInt(3*params.GWei*gasLimit)), got)
}
