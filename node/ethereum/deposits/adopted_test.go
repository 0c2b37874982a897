package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestDepositsWaitForAdoptedKeys(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.RaiseFeatureLevel()
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	adopted := make([]byte, fsm.PubkeyLength)
	s.Propose(fsmpb.NewCommand(&fsmpb.AdoptMoreKeys{Found: []*fsmpb.FoundKey{
		{Pubkey: adopted, Index: 0, Stake: &fsmpb.Stake{TxHash: make([]byte, 32)}},
	}}))
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status(), "nothing is ordered")

	s.Ask("a", 1)
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.AdoptedKeys), s.Status())
	require.Regexp(t, "keys confirm-stopped.*keys retire", s.Detail())
	require.Zero(t, s.Count())

	s.Propose(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{adopted}, Reason: fsm.RetiredOperator, Force: true}))
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status())
	require.EqualValues(t, 1, s.Count())
}
