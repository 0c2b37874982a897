package deposits

import (
	"fmt"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// reset replaces the chain by one with the same genesis block.
func (s *scene) reset(blocks int) {
	s.t.Helper()
	s.Backend.Rollback() // drops pending transactions
	s.reorg(s.first, blocks)
}

// A reset is distinguished from a reorg for every state of deposits, for shorter and longer
// chains, and by nodes with and without an index of the old chain.
func TestNothingIsSentOrLostAfterAChainReset(t *testing.T) {
	t.Parallel()
	stages := map[string]func(s *scene, d *Controller, in *fsmtest.Session){
		"sent": func(s *scene, d *Controller, in *fsmtest.Session) {
			require.NoError(s.t, d.iterate(s.t.Context(), in))
		},
		"mined": func(s *scene, d *Controller, in *fsmtest.Session) {
			require.NoError(s.t, d.iterate(s.t.Context(), in))
			s.mine()
			require.NoError(s.t, d.iterate(s.t.Context(), in))
		},
		"final": func(s *scene, d *Controller, in *fsmtest.Session) { s.confirm(d, in) },
	}
	for name, stage := range stages {
		for length, blocks := range map[string]int{"shorter": 1, "longer": 40} {
			for who, sameNode := range map[string]bool{"the same node": true, "another node": false} {
				t.Run(fmt.Sprintf("%s/%s/%s", name, length, who), func(t *testing.T) {
					t.Parallel()
					s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
					s.first = s.Head().Hash()
					for range 5 {
						s.Backend.Commit() // so that something is final
					}
					s.Ask("a", 1)
					d := s.controller()
					leader := s.Begin()
					stage(s, d, leader)
					before := s.only()
					s.reset(blocks)
					// On the new chain another transaction uses the nonce.
					s.PayAt(s.account, 0, common.Address{1}, big.NewInt(1), nil)
					s.mine()
					if !sameNode {
						d = s.controller()
						leader = s.Begin()
					}
					var sent bool
					s.Front.Hook(func(methods []string) bool {
						for _, m := range methods {
							sent = sent || m == "eth_sendRawTransaction"
						}
						return true
					}, nil)
					s.Ask("b", 1)
					for range 3 {
						require.NoError(t, d.iterate(t.Context(), leader))
						require.Equal(t, string(waiting.ChainReset), s.Status(), s.Detail())
					}
					require.Contains(t, s.Detail(), "the chain was reset")
					require.False(t, sent, "something was sent to another chain")
					after := s.Machine.View().Deposit(before.GetPubkey())
					require.Equal(t, before.GetState(), after.GetState())
					require.Empty(t, after.GetLosses())
					require.Zero(t, s.Count())
				})
			}
		}
	}
}

// A final block is recorded before the first signature, and later every finalInterval blocks.
func TestFinalBlockIsRecorded(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.Confirmations = 3 })
	for range 5 {
		s.mine()
	}
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Nil(t, s.Machine.View().Meta().GetFinalBlock(), "nothing is to be signed")
	s.Ask("a", 1)
	signed := false
	leader.Before = func(cmd *fsmpb.Command) bool {
		if cmd.GetSignDeposits() != nil {
			signed = true
			require.Less(t, s.Head().Number.Uint64()-s.Machine.View().Meta().GetFinalBlock().GetNumber(),
				uint64(finalInterval+4))
		}
		return true
	}
	require.NoError(t, d.iterate(t.Context(), leader))
	require.True(t, signed)
	s.confirm(d, leader)
	require.Equal(t, uint64(3), s.Machine.View().Meta().GetFinalBlock().GetNumber())
	for range finalInterval {
		s.mine()
	}
	s.Ask("b", 1)
	s.confirm(d, leader)
	require.GreaterOrEqual(t, s.Machine.View().Meta().GetFinalBlock().GetNumber(), uint64(3+finalInterval))
	require.Empty(t, s.Status())
}
