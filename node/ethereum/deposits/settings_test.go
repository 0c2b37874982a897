package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestDepositSettings(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	const common = "network=test chain-id=1337 " +
		"deposit-contract=0x00000000219ab540356cBB839Cbe05303d7705Fa fork-version=0x10000039"
	require.Equal(t, common+" amount-gwei=32000000000 withdrawal=bls", s.cfg.DepositSettings())
	require.Empty(t, Config{AmountGwei: 1}.DepositSettings(), "no deposits, no settings")

	seen := map[string]bool{s.cfg.DepositSettings(): true}
	for name, change := range map[string]func(*Config){
		"name":        func(c *Config) { c.Network.Name = "x" },
		"chain":       func(c *Config) { c.Network.ChainID++ },
		"contract":    func(c *Config) { c.Network.DepositContract[19]++ },
		"fork":        func(c *Config) { c.Network.ForkVersion[3]++ },
		"amount":      func(c *Config) { c.AmountGwei++ },
		"address":     func(c *Config) { c.Withdrawal = Withdrawal{Kind: Address, To: [20]byte{1}} },
		"other":       func(c *Config) { c.Withdrawal = Withdrawal{Kind: Address, To: [20]byte{2}} },
		"compounding": func(c *Config) { c.Withdrawal = Withdrawal{Kind: Compounding, To: [20]byte{1}} },
	} {
		cfg := s.cfg
		change(&cfg)
		require.False(t, seen[cfg.DepositSettings()], "%s: %s", name, cfg.DepositSettings())
		seen[cfg.DepositSettings()] = true
	}
	same := s.cfg
	same.RPC = []string{"http://other"}
	same.MaxFeeWei = 9
	same.Funding = nil
	same.StartBlock = 7
	same.Off = true
	require.Equal(t, s.cfg.DepositSettings(), same.DepositSettings(), "each node has its own")
}

// announce records a member's deposit settings.
func (s *scene) announce(node, settings string) {
	s.t.Helper()
	s.Propose(fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: node, RaftAddress: "r", DepositSettings: settings},
	}))
}

// Signed deposits are completed while members have different settings.
func TestNothingIsSignedWhileSettingsDiffer(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	ours := s.cfg.DepositSettings()
	other := s.cfg
	other.AmountGwei = 1e9
	other.Withdrawal = Withdrawal{Kind: Address, To: [20]byte{7}}
	s.announce("n", other.DepositSettings()) // the leader itself, before it was restarted
	s.announce("n2", ours)
	s.announce("n3", "") // no settings yet, or no deposits
	d := s.controller()
	leader := s.Begin()
	s.Ask("a", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Empty(t, s.Status(), s.Detail())
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT])

	s.announce("n3", other.DepositSettings())
	s.Ask("b", 1)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.FlagsDiffer), s.Status())
	require.Contains(t, s.Detail(),
		`n3 has "amount-gwei=1000000000 withdrawal=0x01:0x0700000000000000000000000000000000000000", the leader has `+
			`"amount-gwei=32000000000 withdrawal=bls"`)
	require.NotContains(t, s.Detail(), "n2")
	require.NotContains(t, s.Detail(), "chain-id", "what is the same")
	require.Equal(t, map[fsmpb.DepositState]int{
		fsmpb.DepositState_DEPOSIT_STATE_FINAL: 1, fsmpb.DepositState_DEPOSIT_STATE_PLANNED: 1,
	}, s.States(), "what was signed went on")

	s.announce("n3", ours) // restarted with the correct flags
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status(), s.Detail())
	s.requirePaid(2)
}
