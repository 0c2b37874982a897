package fsm

import (
	"fmt"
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

func TestConfirmChainRefusesInvalidInput(t *testing.T) {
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

func TestConfirmChainIsRefusedDuringARestore(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, nil)
	r.restoreBackup("a", snapshot(t, r.View()), 1000)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	_, foreseen := r.View().ForeseeConfirmation(confirmationOf(key), r.wall)
	require.NotNil(t, foreseen)
	require.Equal(t, RestoreUnconfirmed, foreseen.Code)
	r.refused(RestoreUnconfirmed, confirmationOf(key))
}

func TestConfirmChainCoversOnlySelectedLiveKeys(t *testing.T) {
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

func TestConfirmChainIsAuditedOnlyIfAKeyChanges(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, nil)
	audited := r.View().Meta().GetNextAudit()
	r.ok(confirmationOf(key))
	r.ok(confirmationOf(key))
	require.Len(t, of(records(r.View(), audited), "key.confirm-chain"), 1)
}

func TestConfirmChainEndsIfTheFormerSignerStillRan(t *testing.T) {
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

func TestConfirmChainSkipsKeys(t *testing.T) {
	t.Parallel()
	// No command leads to this state, because a key loses its proof when its quarantine ends.
	t.Run("with a keystore, even with a proof", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		key := pubkey(101)
		r.importStopped(key, false)
		r.ask("p", "1", 1)
		k := copyKey(r.View().Key(key))
		k.Proof = proof()
		r.plantKey(k)
		counts, refusal := r.View().ForeseeConfirmation(confirmationOf(key), r.wall)
		require.Nil(t, refusal)
		require.Equal(t, ChainConfirmed{LeftOut: 1}, counts)
	})

	t.Run("that are new and have no history", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		key := r.unused(1)[0]
		require.Equal(t, ChainConfirmed{Unaffected: 1}, r.ok(confirmationOf(key)))

		h := &fsmpb.SigningHistory{Pubkey: key, Block: &fsmpb.SignedBlock{Slot: 1}}
		r.ok(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{h}})
		require.Equal(t, ChainConfirmed{Lowered: 1}, r.ok(confirmationOf(key)))
	})
}

func TestConfirmChainLowersNoWatermarkAfterItsHead(t *testing.T) {
	t.Parallel()
	for epoch, want := range map[uint64]uint64{30: 5, 31: 30} {
		t.Run(fmt.Sprint("watermark in epoch ", epoch), func(t *testing.T) {
			t.Parallel()
			r, key := movedIn(t, FeatureLevel, 0, nil)
			r.ok(confirmationOf(key))
			require.NotNil(t, attestAt(r, key, epoch*32, 5))
			require.Equal(t, want, LowestSource(r.View().SigningHistory(key)))
		})
	}
}

// Level 11 kept the confirmation, and old entries must be decided as they were then.
func TestConfirmChainSurvivesANewGenesisAtLevel11(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, GenesisLevel, 0, nil)
	r.ok(&fsmpb.ObserveGenesis{GenesisTime: 100})
	r.ok(confirmationOf(key))
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisTime: 200}})
	require.NotNil(t, r.View().SigningHistory(key).GetSourceBound())
}

// confirmedOnAnotherNetwork returns a key whose chain was confirmed with a head in epoch 30, before
// an admin set another genesis.
func confirmedOnAnotherNetwork(t *testing.T, level uint32, justified uint64) (*replica, []byte) {
	t.Helper()
	r, key := movedIn(t, level, 0, nil)
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisValidatorsRoot: hash32(1)}})
	c := confirmationOf(key)
	c.JustifiedEpoch = justified
	require.Equal(t, ChainConfirmed{Lowered: 1}, r.ok(c))
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisValidatorsRoot: hash32(2)}})
	return r, key
}

func TestConfirmChainOnAnotherNetworkBlocksNoKey(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{GenesisLevel, FeatureLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r, key := confirmedOnAnotherNetwork(t, level, 25)
			require.NotNil(t, attestAt(r, key, 10*32, 9))
			require.EqualValues(t, 9, LowestSource(r.View().SigningHistory(key)))

			r.ok(&fsmpb.ConfirmChain{All: true, JustifiedEpoch: 3, HeadSlot: 11 * 32, SlotsPerEpoch: 32})
			require.Nil(t, attestAt(r, key, 11*32, 3))
		})
	}
}

// A change of the network must end the confirmation. Otherwise the vote from 5 to 21 would be
// signed, and could surround a former signer's vote from 19 to 20 on the new network.
func TestNetworkChangeAllowsNoSurroundVote(t *testing.T) {
	t.Parallel()
	withRoot := func(chainID, seconds uint64) *fsmpb.Network {
		return &fsmpb.Network{ChainId: chainID, GenesisValidatorsRoot: hash32(1), GenesisTime: seconds}
	}
	full := withRoot(1, 100)
	other := &fsmpb.Network{ChainId: 2, GenesisValidatorsRoot: hash32(2)}
	for name, test := range map[string]struct {
		was, set   *fsmpb.Network
		wantSigned bool
	}{
		"another root":      {full, other, false},
		"another time":      {full, &fsmpb.Network{GenesisTime: 200}, false},
		"only a chain ID":   {full, &fsmpb.Network{ChainId: 2}, false},
		"no root was known": {&fsmpb.Network{ChainId: 1}, other, false},
		"nothing was known": {nil, other, false},
		"no change":         {&fsmpb.Network{ChainId: 1}, &fsmpb.Network{ChainId: 1}, true},
		"only completed":    {withRoot(0, 0), full, true},
		"only time added":   {withRoot(1, 0), full, true},
		"only chain added":  {withRoot(0, 100), full, true},
		"time erased":       {full, withRoot(2, 0), false},
		"another chain ID":  {withRoot(1, 0), withRoot(2, 200), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, hasWatermark := range []bool{false, true} {
				level := uint32(FeatureLevel)
				if hasWatermark && name == "another root" {
					level = SplitLevel // Later levels refuse this change.
				}
				r, key := movedIn(t, level, 0, nil)
				if test.was != nil {
					r.ok(&fsmpb.SetNetwork{Network: test.was})
				}
				if hasWatermark {
					require.NotNil(t, attestAt(r, key, 20*32, 5))
				}
				r.ok(confirmationOf(key))
				r.ok(&fsmpb.SetNetwork{Network: test.set})
				require.NotNil(t, attestAt(r, key, 20*32, 5), "the watermark covers its own epoch")
				isSigned := attestAt(r, key, 21*32, 5) == nil
				require.Equal(t, test.wantSigned, isSigned, "watermark: %t", hasWatermark)

				r.ok(confirmationOf(key))
				require.Nil(t, attestAt(r, key, 22*32, 5), "a new confirmation holds")
			}
		})
	}
}

func TestNetworkChangeAssumesASourceOnlyForAWatermark(t *testing.T) {
	t.Parallel()
	change := &fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: 2}}

	r, signed := movedIn(t, FeatureLevel, 20*32, nil)
	require.Nil(t, attestAt(r, signed, 30*32, 15))
	r.ok(change)
	require.EqualValues(t, 15, LowestSource(r.View().SigningHistory(signed)))

	history := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 5, Target: 20}}
	r, imported := movedIn(t, FeatureLevel, 0, history)
	r.ok(change)
	require.EqualValues(t, 5, LowestSource(r.View().SigningHistory(imported)))
}

// This decision is unsafe, but released. If the former signer has voted from epoch 19 to 20 on the
// new network, the vote from 5 to 21 surrounds that vote.
func TestConfirmChainAtLevel11AllowsASurroundVote(t *testing.T) {
	t.Parallel()
	for epoch, wantSigned := range map[uint64]bool{20: true, 31: false} {
		t.Run(fmt.Sprint("watermark in epoch ", epoch), func(t *testing.T) {
			t.Parallel()
			r, key := confirmedOnAnotherNetwork(t, GenesisLevel, 5)
			require.NotNil(t, attestAt(r, key, epoch*32, 5), "the watermark still covers its own epoch")
			isSigned := attestAt(r, key, (epoch+1)*32, 5) == nil
			require.Equal(t, wantSigned, isSigned)
		})
	}
}
