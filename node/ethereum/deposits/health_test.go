package deposits

import (
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestDepositsWaitWhileTheHeadDoesNotMove(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Now = func() time.Time { return now } })
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	now = now.Add(time.Hour)
	s.Ask("a", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Empty(t, s.Status(), "an idle development chain makes no blocks")

	now = now.Add(stalledAfter)
	s.Ask("b", 1)
	s.requireWaits(d, leader, waiting.ChainStalled)
	require.InDelta(t, stalledAfter.Seconds(), testutil.ToFloat64(d.metrics.headAge), 0)
	s.runUntilStable(d, leader)
	s.requirePaid(2)
}

func TestOldHeadOfAPublicNetworkIsStalledAtOnce(t *testing.T) {
	t.Parallel()
	d, err := New(Config{}, seeds{})
	require.NoError(t, err)
	d.cfg.Network.Name = "mainnet"
	d.cfg.Now = func() time.Time { return time.Unix(1000, 0) }
	d.client = &chain.Client{}
	p := &depositIteration{Controller: d}
	p.chain.Head = &chain.Block{Time: 800}
	p.watchHead()
	require.Equal(t, waiting.ChainStalled, p.checkHealth().Code)
	p.chain.Head.Time = 990
	p.watchHead()
	require.Nil(t, p.checkHealth())
}

func TestSyncingClientsWithoutState(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Front.Changing(instead("eth_syncing", `{"currentBlock":"0x0","highestBlock":"0x64"}`))
	s.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_getBalance" })
	s.Ask("a", 1)
	for range 2 {
		d := s.controller()
		s.requireWaits(d, s.Begin(), waiting.ChainSyncing)
		require.InDelta(t, 1, testutil.ToFloat64(d.metrics.syncing), 0)
		s.cfg.RPC = append(s.cfg.RPC, s.Front.URL)
	}
}

func TestDelegatedFundingAccountSignsNothing(t *testing.T) {
	t.Parallel()
	to := common.Address{0x77, 0x02}
	s := newScene(t, chaintest.NewChain(t, func(alloc types.GenesisAlloc) {
		code := types.AddressToEIP7702Delegation(to)
		alloc[wallet{chaintest.AccountKey(1)}.Address()] = types.Account{Balance: chaintest.Ether(100), Code: code}
	}), 1)
	s.Ask("a", 1)
	s.requireWaits(s.controller(), s.Begin(), waiting.AccountDelegated)
	require.Contains(t, s.Detail(), to.Hex())
}
