package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAssumedSourceIsOmittedIfAlreadyCovered(t *testing.T) {
	t.Parallel()
	imported := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Source: 19, Target: 20}}
	r, key := movedIn(t, FeatureLevel, 0, imported)
	require.NotNil(t, attestAt(r, key, 20*32, 19))
	h := r.View().SigningHistory(key)
	require.False(t, h.GetUnknown(), "there is no watermark")
	require.Zero(t, h.GetAssumedSource())
}

func TestExportKeepsTheSigningRootOfASignedAttestation(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 20*32, nil)
	require.Nil(t, attestAt(r, key, 30*32, 29))
	now := ChainTime{Slot: 30 * 32, SlotsPerEpoch: 32}
	exported := r.View().HistoryForOthers(r.View().Key(key), "", now)
	require.Len(t, exported.GetAttestation().GetSigningRoot(), 32)
}

func TestCheckDetectsInvalidAssumedSources(t *testing.T) {
	t.Parallel()
	signed := &fsmpb.SignedAttestation{Source: 5, Target: 10}
	bound := &fsmpb.SourceBound{JustifiedEpoch: 5, HeadEpoch: 30}
	remote := &fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 1}
	keystore := &fsmpb.Allocate{Pod: testPod("p", "1"), Keys: 1}
	for name, test := range map[string]struct {
		allocate fsmpb.Body
		planted  *fsmpb.SigningHistory
		want     string
	}{
		"an assumption that the source covers": {
			remote, &fsmpb.SigningHistory{Attestation: signed, AssumedSource: 5}, "assumed source",
		},
		"an assumption at the target": {
			remote, &fsmpb.SigningHistory{Attestation: signed, AssumedSource: 10}, "assumed source",
		},
		"a confirmation beside a watermark": {
			remote, &fsmpb.SigningHistory{Attestation: signed, SourceBound: bound}, "confirmed chain",
		},
		"a confirmation beside a keystore": {
			keystore, &fsmpb.SigningHistory{Unknown: true, SourceBound: bound}, "confirmed chain",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			test.planted.Pubkey = r.unused(1)[0]
			r.ok(test.allocate)
			txn := r.store.Load().db.Txn(true)
			mustInsert(txn, tableSigningHistory, test.planted)
			txn.Commit()
			require.ErrorContains(t, r.View().Check(), test.want)
		})
	}
}

// A missing confirmation must not count as one whose head and justified epoch are 0. No command
// shows the difference, because none sets a watermark below the history's target.
func TestWatermarkKeepsAnUnconfirmedAssumedSource(t *testing.T) {
	t.Parallel()
	h := &fsmpb.SigningHistory{Attestation: &fsmpb.SignedAttestation{Target: 10}, AssumedSource: 9}
	require.EqualValues(t, 9, assumeWatermark(h, 0, 32).GetAssumedSource())
}
