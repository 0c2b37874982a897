package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func drawConfirmChain(t *rapid.T, w *stateCopy) proto.Message {
	if w.meta.GetFeatureLevel() < GenesisLevel {
		return drawHistory(t, w)
	}
	return &fsmpb.ConfirmChain{
		All:            true,
		HeadSlot:       rapid.Uint64Range(0, 60).Draw(t, "head"),
		JustifiedEpoch: rapid.Uint64Range(0, 10).Draw(t, "justified"),
		PresentSlot:    rapid.Uint64Range(0, 40).Draw(t, "present"),
		SlotsPerEpoch:  testSlotsPerEpoch,
		Keystores:      w.meta.GetHighestJustified() > 0 && rapid.Bool().Draw(t, "keystores"),
	}
}

// movedIn returns a cluster whose pod has an imported key. The former signer was confirmed to have
// stopped some slots ago.
func movedIn(t rapid.TB, level uint32, slotsAgo uint64, history *fsmpb.SigningHistory) (*replica, []byte) {
	t.Helper()
	r := newReplicaOf(t, "c", level)
	key := pubkey(1 << 40)
	r.ok(importOf(key))
	if history != nil {
		history.Pubkey = key
		r.ok(&fsmpb.ImportHistory{Histories: []*fsmpb.SigningHistory{history}})
	}
	r.ok(&fsmpb.ConfirmStopped{Pubkey: key, Fence: r.View().Key(key).GetFence(), Proof: proof()})
	r.passSlots(slotsAgo)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 1})
	return r, key
}

func attestAt(r *replica, key []byte, slot, source uint64) *Refusal {
	request := &fsmpb.SigningRequest{
		AttestationSlot: slot,
		Attestation:     &fsmpb.SignedAttestation{Source: source, Target: slot / 32, SigningRoot: hash32(byte(slot))},
		Signers:         []*fsmpb.KeysOfPod{{Pod: testPod("p", "1"), Pubkeys: [][]byte{key}}},
	}
	c := &fsmpb.DecideSignatures{
		Requests:      []*fsmpb.SigningRequest{request},
		PresentSlot:   slot,
		SlotsPerEpoch: 32,
		SlotMs:        slotMS,
	}
	return r.do(c).Value.(SignatureDecisions)[0]
}

func TestWatermarkAllowsEpoch0AfterAStopBeforeGenesis(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		slot := rapid.Uint64Range(0, 31).Draw(t, "slot")
		slotsAgo := rapid.Uint64Range(0, 40).Draw(t, "slots ago")
		r, key := movedIn(t, FeatureLevel, slotsAgo, nil)
		signed := attestAt(r, key, slot, 0) == nil
		require.Equal(t, slotsAgo > slot+unknownMarginSlots, signed)
	})
}

func TestWatermarkCoversEpoch0IfAnythingMayBeSigned(t *testing.T) {
	t.Parallel()
	restored := func(r *replica) {
		r.restoreBackup("a", snapshot(r.t, r.View()), 1000)
		r.ok(&fsmpb.BeginSession{NodeId: "n1"})
		r.settled(firstNonce)
		r.ok(&fsmpb.ConfirmRestore{Number: 1, Proof: proof()})
		r.passSlots(10) // The lost cluster can have signed an epoch in advance.
	}
	for name, test := range map[string]struct {
		level   uint32
		history *fsmpb.SigningHistory
		then    func(*replica)
	}{
		"an imported block": {level: FeatureLevel, history: &fsmpb.SigningHistory{Block: &fsmpb.SignedBlock{Slot: 1}}},
		"a recent restore":  {level: FeatureLevel, then: restored},
		"level 10":          {level: HistoryLevel},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, key := movedIn(t, test.level, 100, test.history)
			if test.then != nil {
				test.then(r)
			}
			refusal := attestAt(r, key, 0, 0)
			require.NotNil(t, refusal)
			require.Equal(t, LowWatermark, refusal.Code)
		})
	}
}

func TestSourceFromBeforeLevel11CountsAsSigned(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, HistoryLevel, 0, nil)
	require.NotNil(t, attestAt(r, key, 20*32, 5))
	r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	r.refused(WrongState, &fsmpb.ConfirmChain{All: true, HeadSlot: 22 * 32, JustifiedEpoch: 5, SlotsPerEpoch: 32})
	require.Empty(t, r.View().AssumedAbove(0))
}

func TestExportHasTheAssumedSourceUntilConfirmed(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 0, &fsmpb.SigningHistory{
		Attestation: &fsmpb.SignedAttestation{Source: 4, Target: 5},
	})
	require.NotNil(t, attestAt(r, key, 20*32, 5))
	exported := func() *fsmpb.SignedAttestation {
		return r.View().HistoryForOthers(r.View().Key(key), "", ChainTime{Slot: 22 * 32, SlotsPerEpoch: 32}).
			GetAttestation()
	}
	require.EqualValues(t, 19, exported().GetSource())
	require.Len(t, r.View().AssumedAbove(18), 1)
	require.Empty(t, r.View().AssumedAbove(19))

	r.ok(&fsmpb.ConfirmChain{Pool: DefaultPool, HeadSlot: 22 * 32, JustifiedEpoch: 5, SlotsPerEpoch: 32})
	require.EqualValues(t, 5, exported().GetSource())
	require.EqualValues(t, 20, exported().GetTarget())
}
