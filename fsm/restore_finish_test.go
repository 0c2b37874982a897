package fsm

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// rewritten returns a backup with changed counters and a matching trailer.
func rewritten(t *testing.T, v *View, change func(*fsmpb.Meta)) []byte {
	t.Helper()
	var b bytes.Buffer
	in := bufio.NewReader(bytes.NewReader(snapshot(t, v)))
	for n := uint64(0); ; n++ {
		rec := &fsmpb.Record{}
		require.NoError(t, protodelim.UnmarshalFrom(in, rec))
		if rec.GetMeta() != nil {
			change(rec.GetMeta())
		}
		end := rec.GetTrailer() != nil
		if end {
			rec = &fsmpb.Record{Record: &fsmpb.Record_Trailer{
				Trailer: &fsmpb.Trailer{Records: n, Sha256: sumOf(b.Bytes())},
			}}
		}
		_, err := protodelim.MarshalTo(&b, rec)
		require.NoError(t, err)
		if end {
			return b.Bytes()
		}
	}
}

// Whatever depends on the version of the program is decided before the restore is proposed,
// never in Apply: replicas of two versions would diverge.
func TestRestoreChecksTheBackupBeforeItIsProposed(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.addFreeKeys(1)
	at := r.View().Meta().GetAppliedIndex()
	good := snapshot(t, r.View())
	odd := rewritten(t, r.View(), func(m *fsmpb.Meta) { m.AuditAnchor = []byte{1} })
	newer := rewritten(t, r.View(), func(m *fsmpb.Meta) { m.FeatureLevel = FeatureLevel + 1 })

	check := func(data []byte, clusterID string, index uint64, level uint32) error {
		_, err := checkBackup(bytes.NewReader(data), clusterID, index, level)
		return err
	}
	require.NoError(t, check(good, "c", at, FeatureLevel))
	require.ErrorIs(t, check(good, "d", at, FeatureLevel), Refused(DamagedBackup))
	require.ErrorIs(t, check(good, "c", at+1, FeatureLevel), Refused(DamagedBackup))
	require.ErrorIs(t, check(good, "c", at, FeatureLevel-1), Refused(FeatureRefused))
	require.ErrorIs(t, check(good[:len(good)-1], "c", at, FeatureLevel), ErrDamaged)
	require.ErrorIs(t, check(newer, "c", at, FeatureLevel), ErrUnknownCommand)
	err := check(odd, "c", at, FeatureLevel)
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, "contradicts itself")
}

// Another version may accept a state that this one does not. Apply restores what the leader
// accepted.
func TestRestoreAppliesWhatTheLeaderAccepted(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	// Check rejects this state.
	data := rewritten(t, r.View(), func(m *fsmpb.Meta) { m.AuditAnchor = []byte{1} })
	m := New()
	require.NoError(t, m.Restore(bytes.NewReader(data)))
	require.Error(t, m.View().Check())
	r.ok(&fsmpb.StageRestore{RestoreId: "a", Data: data})
	res := r.do(&fsmpb.FinishRestore{
		RestoreId: "a", Sha256: sumOf(data), Index: m.View().Meta().GetAppliedIndex(), ClusterId: "c", Force: true,
	})
	require.NoError(t, res.Err())
}

// A node that cannot read the leader's backup stops, as with any entry of a newer version. If
// it refused the command it would diverge.
func TestRestoreOfAnUnreadableBackupStopsTheNode(t *testing.T) {
	t.Parallel()
	source := newReplica(t)
	for name, data := range map[string][]byte{
		"garbage": []byte("onetwo"),
		"newer":   rewritten(t, source.View(), func(m *fsmpb.Meta) { m.FeatureLevel = FeatureLevel + 1 }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.ok(&fsmpb.StageRestore{RestoreId: "a", Data: data})
			before := r.View().Hash()
			finish := &fsmpb.FinishRestore{RestoreId: "a", Sha256: sumOf(data), ClusterId: "c", Force: true}
			results, err := r.Apply(r.index+1, r.term,
				entry(t, command(r.term, 1, &fsmpb.SetSpareKeys{Keys: 1}), command(r.term, 1, finish)))
			require.Error(t, err)
			require.Nil(t, results)
			require.Equal(t, before, r.View().Hash(), "nothing was changed")
		})
	}
}
