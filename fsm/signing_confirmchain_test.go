package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// confirmationOf confirms in epoch 30 that these keys' former signers followed a chain that has
// justified epoch 5.
func confirmationOf(keys ...[]byte) *fsmpb.ConfirmChain {
	return &fsmpb.ConfirmChain{
		Pubkeys: keys, JustifiedEpoch: 5, HeadSlot: 30 * 32, SlotsPerEpoch: 32, SlotMs: slotMS,
	}
}

// importStopped imports a key, and confirms that its former signer has stopped. The key is then
// free, or with checkChain in quarantine until the beacon chain shows it as inactive.
func (r *replica) importStopped(key []byte, checkChain bool) {
	r.t.Helper()
	r.ok(importOf(key))
	r.ok(&fsmpb.ConfirmStopped{
		Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof(), CheckChain: checkChain,
	})
}

func TestInvalidConfirmationOfTheChainIsRefused(t *testing.T) {
	t.Parallel()
	type confirmation = *fsmpb.ConfirmChain
	for name, test := range map[string]struct {
		spoil func(confirmation)
		want  Code
	}{
		"an empty epoch":   {func(c confirmation) { c.SlotsPerEpoch = 0 }, Invalid},
		"too long epochs":  {func(c confirmation) { c.SlotsPerEpoch = maxSlotsPerEpoch + 1 }, Invalid},
		"too late a head":  {func(c confirmation) { c.HeadSlot = maxSlot + 1 }, Invalid},
		"too late a clock": {func(c confirmation) { c.PresentSlot = maxSlot + 1 }, Invalid},
		"an unknown pool":  {func(c confirmation) { c.Pool = "typo" }, NotFound},
		"an unknown key":   {func(c confirmation) { c.Pubkeys = append(c.Pubkeys, pubkey(7)) }, NotFound},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, key := movedIn(t, FeatureLevel, 0, nil)
			c := confirmationOf(key)
			test.spoil(c)
			r.refused(test.want, c)
		})
	}
}

func TestConfirmationIsRefusedDuringARestoreAlsoInADryRun(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, nil)
	r.restoreBackup("a", snapshot(t, r.View()), 1000)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	_, foreseen := r.View().ForeseeConfirmation(confirmationOf(key), r.wall)
	require.NotNil(t, foreseen)
	require.Equal(t, RestoreUnconfirmed, foreseen.Code)
	r.refused(RestoreUnconfirmed, confirmationOf(key))
}

func TestConfirmationCoversOnlyTheSelectedKeysThatAreNotRetired(t *testing.T) {
	t.Parallel()
	inDefault := pubkey(101)
	inOther := pubkey(102)
	retired := pubkey(103)
	for name, test := range map[string]struct {
		change func(*fsmpb.ConfirmChain)
		want   [][]byte
	}{
		"all":              {func(c *fsmpb.ConfirmChain) { c.All = true }, [][]byte{inDefault, inOther}},
		"the default pool": {func(c *fsmpb.ConfirmChain) { c.Pool = DefaultPool }, [][]byte{inDefault}},
		"another pool":     {func(c *fsmpb.ConfirmChain) { c.Pool = "other" }, [][]byte{inOther}},
		"a key twice": {
			func(c *fsmpb.ConfirmChain) { c.Pubkeys = [][]byte{inOther, inOther} }, [][]byte{inOther},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.putPool("other", external)
			r.importStopped(inDefault, false)
			r.importStopped(inOther, false)
			r.importStopped(retired, false)
			r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{inOther}, Pool: "other"})
			r.retire(RetiredOperator, retired)

			c := confirmationOf()
			test.change(c)
			require.Equal(t, ChainConfirmed{Lowered: len(test.want)}, r.ok(c))
			for _, key := range test.want {
				require.NotNil(t, r.View().SigningHistory(key).GetSourceBound())
			}
		})
	}
}

func TestConfirmationIsAuditedOnlyIfItChangesAKey(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, nil)
	audited := r.View().Meta().GetNextAudit()
	r.ok(confirmationOf(key))
	r.ok(confirmationOf(key))
	require.Len(t, of(records(r.View(), audited), "key.confirm-chain"), 1)
}

func TestConfirmationForAQuarantinedKeyEndsIfItsSignerHadNotStopped(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := pubkey(101)
	r.importStopped(key, true)
	require.Equal(t, ChainConfirmed{Lowered: 1}, r.ok(confirmationOf(key)))

	r.ok(&fsmpb.ObserveActivity{Epoch: 30, Active: r.finding(key)})
	require.Equal(t, ChainConfirmed{LeftOut: 1}, r.ok(confirmationOf(key)))

	r.ok(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof()})
	require.Nil(t, r.View().SigningHistory(key).GetSourceBound())
}

func TestNewKeyNeedsAConfirmationOnlyIfAHistoryWasImportedForIt(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	require.Equal(t, ChainConfirmed{Unaffected: 1}, r.ok(confirmationOf(key)))

	h := &fsmpb.SigningHistory{Pubkey: key, Block: &fsmpb.SignedBlock{Slot: 1}}
	r.ok(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{h}})
	require.Equal(t, ChainConfirmed{Lowered: 1}, r.ok(confirmationOf(key)))
}

func TestConfirmationDoesNotLowerAWatermarkAfterItsHead(t *testing.T) {
	t.Parallel()
	for epoch, want := range map[uint64]uint64{30: 5, 31: 30} {
		r, key := movedIn(t, FeatureLevel, 0, nil)
		r.ok(confirmationOf(key))
		require.NotNil(t, attestAt(r, key, epoch*32, 5))
		require.Equal(t, want, LowestSource(r.View().SigningHistory(key)), "epoch %d", epoch)
	}
}

// Level 11 kept it, and a member must decide that level's log as its version did.
func TestAnotherGenesisKeepsAConfirmationOfLevel11(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, GenesisLevel, 0, nil)
	r.ok(&fsmpb.ObserveGenesis{GenesisTime: 100})
	r.ok(confirmationOf(key))
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisTime: 200}})
	require.NotNil(t, r.View().SigningHistory(key).GetSourceBound())
}
