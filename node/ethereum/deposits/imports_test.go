package deposits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// importKeys imports two keys of the seed into a cluster that looks up their deposits.
func (s *scene) importKeys(one, other uint64) [][]byte {
	t := s.t
	s.raiseLevel()
	s.Propose(fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: "n", RaftAddress: "r", ApiUrl: "u", DepositSettings: s.cfg.DepositSettings()},
	}))
	keys, err := publicKeys(t.Context(), mustSeed(t, s), []uint64{one, other})
	require.NoError(t, err)
	s.Propose(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{
		{Pubkey: keys[0], Sealed: []byte("sealed")}, {Pubkey: keys[1], Sealed: []byte("sealed")},
	}}))
	return keys
}

func TestDepositsOfImportedKeysAreLookedUp(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.deposited(70)
	keys := s.importKeys(70, 71)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	require.False(t, fsm.WaitsForDeposit(s.Machine.View().Key(keys[0])))
	require.Equal(t, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, s.Machine.View().Key(keys[1]).GetDepositCheck())
	both := []validator.PublicKey{validator.PublicKey(keys[0]), validator.PublicKey(keys[1])}
	missing, err := d.Index().Missing(t.Context(), both)
	require.NoError(t, err)
	require.Equal(t, both[1:], missing)
	_, err = s.controller().Index().Missing(t.Context(), both)
	require.ErrorContains(t, err, "not complete")

	s.deposited(71)
	s.runUntilStable(d, leader)
	require.False(t, fsm.WaitsForDeposit(s.Machine.View().Key(keys[1])), "deposited after the import")
}
