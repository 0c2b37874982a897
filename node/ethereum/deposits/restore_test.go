package deposits

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// backup returns a copy of the state.
func (s *scene) backup() (data []byte, index uint64) {
	s.t.Helper()
	var b bytes.Buffer
	view := s.Machine.View()
	_, err := view.WriteTo(&b)
	require.NoError(s.t, err)
	return b.Bytes(), view.Meta().GetAppliedIndex()
}

// restore replaces the state by a backup. Begin a session afterwards.
func (s *scene) restore(data []byte, index uint64) {
	s.t.Helper()
	sum := sha256.Sum256(data)
	id := "r" + s.Machine.View().Meta().GetRestore().GetId()
	s.Propose(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: id, Data: data}))
	s.Propose(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: id, Sha256: sum[:], Index: index, ClusterId: "c", Force: true,
	}))
}

func (s *scene) keysOf(pod string) [][]byte {
	return s.Machine.View().Allocation("default", pod).GetKeys()
}

func (s *scene) release(pod string) {
	s.t.Helper()
	s.Propose(fsmpb.NewCommand(&fsmpb.Release{
		Namespace: "default", Pod: pod, Fence: s.Machine.View().Allocation("default", pod).GetFence(),
		Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
}

// The backup was created while a deposit was pending. Later a key was assigned to another pod,
// further deposits were made, and one of them is pending. After the restore no key gets a second
// deposit or a second pod.
func TestRestoreCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.Propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	d := s.controller()
	leader := s.Begin()
	s.Ask("a", 1)
	s.runUntilStable(d, leader)
	s.Ask("b", 1)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], "%v", s.States())
	data, index := s.backup()

	s.runUntilStable(d, leader)
	moved := s.keysOf("a")[0]
	s.release("a")
	s.Ask("c", 1)
	require.Equal(t, moved, s.keysOf("c")[0], "the key has another holder, of whom the backup knows nothing")
	s.Ask("d", 2)
	s.runUntilStable(d, leader)
	s.Ask("e", 1)
	require.NoError(t, d.iterate(t.Context(), leader)) // pending
	lost := append(s.keysOf("d"), moved)
	require.Equal(t, s.existing+4, s.Count())

	s.restore(data, index)
	d = s.controller()
	leader = s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.RestoreUnsettled), s.Status(), s.Detail())
	require.Contains(t, s.Detail(), "are pending")
	_, refusal := s.Apply(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	require.ErrorIs(t, refusal, fsm.Refused(fsm.RestoreIncomplete))
	s.runUntilStable(d, leader)
	require.Equal(t, string(waiting.RestoreUnconfirmed), s.Status(), s.Detail())
	require.Empty(t, s.Machine.View().RestoreMissing())
	require.Equal(t, []uint64{2, 3, 4}, s.adopted(), "those that were paid for after the backup")
	address := s.address()
	require.Equal(t, uint64(5), s.Machine.View().Account(chaintest.SimulatedChainID, address[:]).GetNextNonce())
	require.Equal(t, s.existing+5, s.Count())
	require.NoError(t, s.Machine.View().Check())

	s.Propose(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	s.Ask("f", 2)
	s.runUntilStable(d, leader)
	require.Empty(t, s.Status(), s.Detail())
	got := s.keysOf("f")
	require.Len(t, got, 2)
	for _, k := range lost {
		require.NotContains(t, got, k, "with a pod of the history that was lost, or of the one that is known")
	}
	require.Greater(t, s.Machine.View().Key(got[1]).GetIndex(), uint64(100_000))
	s.requireOneEach()
	require.Equal(t, s.existing+6, s.Count())
	s.Ask("a", 1)
	require.Equal(t, moved, s.keysOf("a")[0], "the pod that the backup knows has its own again")
}

func TestSecondRestoreFindsDepositsSinceTheFirst(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1)
	s.Propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	s.Ask("a", 1)
	s.runUntilStable(s.controller(), s.Begin())
	data, index := s.backup()
	restore := func() {
		s.restore(data, index)
		d := s.controller()
		leader := s.Begin()
		for passes := 0; len(s.Machine.View().RestoreMissing()) > 0; passes++ {
			require.Less(t, passes, 20, s.Detail())
			require.NoError(t, d.iterate(t.Context(), leader))
		}
	}
	restore()
	s.Propose(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	s.Ask("b", 1)
	s.runUntilStable(s.controller(), s.Begin())
	paid := s.Machine.View().Key(s.keysOf("b")[0]).GetIndex()

	restore()
	require.Equal(t, []uint64{paid}, s.adopted())
}

func TestDisputedAddressIsNotPaidWhileOtherPoolsAre(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) {
		cfg.AllowedOwners = append(cfg.AllowedOwners, poolOwner)
	})
	s.raiseLevel()
	s.putPool("disputed", &fsmpb.PoolSettings{Copies: 1, SharedKeys: 1})
	s.putPool("same", &fsmpb.PoolSettings{Copies: 1, SharedKeys: 1})
	data, index := s.backup()
	s.putPool("disputed", &fsmpb.PoolSettings{WithdrawalAddress: bytes.Repeat([]byte{6}, 20)})
	s.restore(data, index)
	d := s.controller()
	leader := s.Begin()
	s.runUntilStable(d, leader)
	s.Propose(fsmpb.NewCommand(&fsmpb.ConfirmRestore{
		Number: 1, Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"},
	}))
	s.runUntilStable(d, leader)
	address := s.address()
	s.Propose(fsmpb.NewCommand(&fsmpb.ResumeDeposits{
		ChainId: chaintest.SimulatedChainID, Account: address[:],
	}))
	s.runUntilStable(d, leader)
	require.Equal(t, s.existing+1, s.Count())
	require.Contains(t, s.Detail(), "the withdrawal address of pool disputed is disputed")

	topUp := &fsmpb.StakeOperation{
		Kind:   fsmpb.StakeOperation_KIND_TOP_UP,
		Pubkey: slices.Collect(s.View().ToSign())[0].GetPubkey(),
	}
	_, err := d.StakePlanner().CheckReceiver(s.View(), topUp, validator.AddressCredentials(poolOwner))
	require.ErrorContains(t, err, "is disputed after a restore")

	s.putPool("disputed", &fsmpb.PoolSettings{Copies: 1, SharedKeys: 1})
	s.runUntilStable(d, leader)
	require.Equal(t, s.existing+2, s.Count())
}
