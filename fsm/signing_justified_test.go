package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func drawJustified(t *rapid.T, w *stateCopy) proto.Message {
	if w.meta.GetFeatureLevel() < SplitLevel {
		return drawHistory(t, w)
	}
	return &fsmpb.ObserveJustified{
		Epoch:        rapid.Uint64Range(0, 15).Draw(t, "justified"),
		PresentEpoch: rapid.Uint64Range(0, 15).Draw(t, "present"),
	}
}

// requireJustifiedStays checks that only an observation raises the highest justified epoch, and
// only to a possible source. Only an admin may lower it.
func requireJustifiedStays(
	t rapid.TB, before *fsmpb.Meta, c *fsmpb.Command, res Result, after *fsmpb.Meta,
) {
	was := before.GetHighestJustified()
	is := after.GetHighestJustified()
	if is == was {
		return
	}
	require.Nil(t, res.Refusal)
	switch {
	case is > was:
		require.LessOrEqual(t, is, c.GetObserveJustified().GetEpoch())
		require.Less(t, is, c.GetObserveJustified().GetPresentEpoch())
	case c.GetSetNetwork() == nil:
		require.True(t, c.GetConfirmChain().GetKeystores(), "lowered by %v", c)
		require.Equal(t, c.GetConfirmChain().GetJustifiedEpoch(), is)
	}
}

func justifiedAt(epoch uint64) *fsmpb.ObserveJustified {
	return &fsmpb.ObserveJustified{Epoch: epoch, PresentEpoch: 30}
}

// keystoresAt returns the ConfirmChain for keystores that an admin sends in epoch 30.
func keystoresAt(justified, headEpoch uint64) *fsmpb.ConfirmChain {
	return &fsmpb.ConfirmChain{
		Keystores: true, JustifiedEpoch: justified, HeadSlot: headEpoch * 32,
		PresentSlot: 30*32 + 5, SlotsPerEpoch: 32,
	}
}

func TestKeystoreSourceIsAtLeastTheHighestJustifiedEpoch(t *testing.T) {
	t.Parallel()
	imported := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 12, Target: 13}}
	r, key := movedIn(t, FeatureLevel, 0, imported)
	keys := [][]byte{key}
	require.EqualValues(t, 12, r.View().KeystoreSource(keys, 10))

	audited := r.View().AuditHead()
	r.ok(justifiedAt(20))
	r.ok(justifiedAt(10))
	require.EqualValues(t, 20, r.View().KeystoreSource(keys, 10))
	require.EqualValues(t, 21, r.View().KeystoreSource(keys, 21))
	r.ok(justifiedAt(1 << 60))
	require.EqualValues(t, 29, r.View().HighestJustified())
	require.Equal(t, audited, r.View().AuditHead())
}

func TestRemoteSignerIgnoresTheHighestJustifiedEpoch(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 20*32, nil)
	r.ok(justifiedAt(29))
	require.Nil(t, attestAt(r, key, 30*32, 15))
}

func TestRestoreKeepsTheHigherJustifiedEpoch(t *testing.T) {
	t.Parallel()
	r, _ := movedIn(t, FeatureLevel, 0, nil)
	r.ok(justifiedAt(10))
	backup := snapshot(t, r.View())
	r.ok(justifiedAt(20))
	r.restoreBackup("a", backup, 1000)
	require.EqualValues(t, 20, r.View().HighestJustified())
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	r.ok(justifiedAt(21)) // Pods can still vote while the restore is unconfirmed.

	fresh := newReplicaOf(t, "new", FeatureLevel)
	fresh.restoreBackup("a", backup, 1000)
	require.EqualValues(t, 10, fresh.View().HighestJustified())
}

func TestJustifiedEpochIsClearedOnlyByANewGenesis(t *testing.T) {
	t.Parallel()
	own := &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: hash32(1), GenesisTime: 100}
	for name, test := range map[string]struct {
		was, set *fsmpb.Network
		want     uint64
	}{
		"the first record": {nil, own, 20},
		"the same network": {own, own, 20},
		"another chain ID": {own, &fsmpb.Network{ChainId: 2, GenesisValidatorsRoot: hash32(1)}, 20},
		"another root":     {own, &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: hash32(2)}, 0},
		"another time":     {own, &fsmpb.Network{GenesisTime: 200}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplicaOf(t, "c", FeatureLevel)
			if test.was != nil {
				r.ok(&fsmpb.SetNetwork{Network: test.was})
			}
			r.ok(justifiedAt(20))
			r.ok(keystoresAt(5, 30))
			r.ok(justifiedAt(20))
			r.ok(&fsmpb.SetNetwork{Network: test.set})
			require.Equal(t, test.want, r.View().HighestJustified())
			require.Equal(t, test.want, r.View().EverJustified())
		})
	}
}

func TestConfirmChainForKeystoresNeedsARecentHead(t *testing.T) {
	t.Parallel()
	imported := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 12, Target: 13}}
	r, key := movedIn(t, FeatureLevel, 0, imported)
	require.NotNil(t, attestAt(r, key, 25*32, 12))
	r.ok(justifiedAt(20))
	_, foreseen := r.View().ForeseeConfirmation(keystoresAt(12, 29), r.wall)
	require.NotNil(t, foreseen)
	r.refused(WrongState, keystoresAt(12, 29))
	r.refused(Invalid, &fsmpb.ConfirmChain{Keystores: true})
	r.ok(keystoresAt(21, 30))
	require.EqualValues(t, 20, r.View().HighestJustified())

	audited := r.View().Meta().GetNextAudit()
	require.Equal(t, ChainConfirmed{HighestJustified: 20}, r.ok(keystoresAt(12, 30)))
	require.Equal(t, ChainConfirmed{HighestJustified: 12}, r.ok(keystoresAt(12, 30)))
	require.Len(t, of(records(r.View(), audited), "network.confirm-chain"), 1)
	require.Len(t, r.View().AssumedAbove(12), 1, "it says nothing about a key's former signer")
}

func TestConfirmChainForKeysKeepsTheJustifiedEpoch(t *testing.T) {
	t.Parallel()
	r, _ := movedIn(t, FeatureLevel, 10*32, nil)
	r.ok(justifiedAt(20))
	c := &fsmpb.ConfirmChain{All: true, HeadSlot: 30 * 32, JustifiedEpoch: 5, SlotsPerEpoch: 32}
	c.SlotMs = slotMS
	require.Equal(t, ChainConfirmed{Lowered: 1, HighestJustified: 20}, r.ok(c))
	require.EqualValues(t, 20, r.View().HighestJustified())
}

func TestConfirmChainNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	for level, c := range map[uint32]*fsmpb.ConfirmChain{
		HistoryLevel: {All: true, HeadSlot: 22 * 32, JustifiedEpoch: 21, SlotsPerEpoch: 32},
		GenesisLevel: keystoresAt(5, 30),
	} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r, _ := movedIn(t, level, 0, nil)
			_, foreseen := r.View().ForeseeConfirmation(c, r.wall)
			require.NotNil(t, foreseen)
			require.Equal(t, FeatureRefused, foreseen.Code)
			r.refused(FeatureRefused, c)
			r.refused(FeatureRefused, justifiedAt(20))
		})
	}
}

func TestKeystoreSourceIsRaisedOnlyForItsKey(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 20*32, nil)
	require.Nil(t, attestAt(r, key, 30*32, 25))
	r.ok(justifiedAt(20))
	r.ok(keystoresAt(5, 30))
	require.EqualValues(t, 25, r.View().KeystoreSource([][]byte{key}, 5))
	require.EqualValues(t, 5, r.View().KeystoreSource(nil, 5))
}

// importedKeystore gives a pod an imported key whose former signer stopped in epoch 28. An admin
// then lowers the highest justified epoch from 20 to 5. The result includes the ConfirmChain for
// that key, which is not applied yet.
func importedKeystore(t *testing.T) (*replica, *fsmpb.ConfirmChain) {
	t.Helper()
	r := newReplicaOf(t, "c", FeatureLevel)
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: hash32(1)}})
	key := pubkey(1 << 40)
	r.ok(importOf(key))
	r.ok(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof()})
	r.passSlots(2 * 32)
	r.ok(&fsmpb.Allocate{Pod: testPod("p", "1"), Keys: 1})
	r.ok(justifiedAt(20))
	r.ok(keystoresAt(5, 30))
	c := keystoresAt(5, 30)
	c.Keystores = false
	c.Pubkeys = [][]byte{key}
	c.SlotMs = slotMS
	return r, c
}

func TestOutsideSourceHoldsUntilTheKeyIsConfirmed(t *testing.T) {
	t.Parallel()
	r, c := importedKeystore(t)
	require.EqualValues(t, 20, r.View().KeystoreSource(c.GetPubkeys(), 5))
	require.EqualValues(t, 21, r.View().KeystoreSource(c.GetPubkeys(), 21))
	lagging := proto.CloneOf(c)
	lagging.HeadSlot = 27 * 32
	r.refused(WrongState, lagging)

	require.Equal(t, ChainConfirmed{Lowered: 1, HighestJustified: 20}, r.ok(c))
	require.EqualValues(t, 5, r.View().KeystoreSource(c.GetPubkeys(), 5))
	r.ok(keystoresAt(3, 30))
	require.EqualValues(t, 5, r.View().KeystoreSource(c.GetPubkeys(), 3), "another chain again")
}

func TestOutsideSourceReturnsAfterARestoreOrImport(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*replica, []byte){
		"restore": func(r *replica, _ []byte) { r.restoreBackup("a", snapshot(r.t, r.View()), 1000) },
		"imported history": func(r *replica, key []byte) {
			h := &fsmpb.SigningHistory{Pubkey: key, Block: &fsmpb.SignedBlock{Slot: 1}}
			r.ok(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{h}})
		},
		"another genesis": func(r *replica, _ []byte) {
			other := &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: hash32(2)}
			r.ok(&fsmpb.SetNetwork{Network: other})
			r.ok(justifiedAt(20))
			r.ok(keystoresAt(5, 30))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, c := importedKeystore(t)
			r.ok(c)
			change(r, c.GetPubkeys()[0])
			require.EqualValues(t, 20, r.View().KeystoreSource(c.GetPubkeys(), 5))
		})
	}
}

func TestRestoreKeepsTheOutsideSource(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, nil)
	backup := snapshot(t, r.View())
	r.ok(justifiedAt(20))
	r.ok(keystoresAt(5, 30))
	r.restoreBackup("a", backup, 1000)
	require.EqualValues(t, 20, r.View().OutsideSource(key))
}
