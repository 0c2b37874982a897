package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// payTo sets the fee recipient of the pool "a", and returns a backup.
func (r *replica) payTo(recipient byte) *View {
	r.putPool("a", func(s *fsmpb.PoolSettings) { s.FeeRecipient = bytes.Repeat([]byte{recipient}, addressLength) })
	return r.View()
}

func restoredAfterLoss(t *testing.T, level uint32, backups ...*View) *replica {
	t.Helper()
	r := newReplicaOf(t, "new", level)
	for _, backup := range backups {
		r.restoreAndConfirm(backup)
	}
	return r
}

func (r *replica) requireRival(recipient byte, unordered bool) {
	r.t.Helper()
	d := r.View().Pool("a").GetDisputed()
	require.Equal(r.t, bytes.Repeat([]byte{recipient}, addressLength), d.GetDiscarded().GetFeeRecipient())
	require.Equal(r.t, unordered, d.GetUnordered())
}

// TestRestoreTimelineOfTwoBackups plays the timeline at the head of restore_ages.go.
func TestRestoreTimelineOfTwoBackups(t *testing.T) {
	t.Parallel()
	x := bytes.Repeat([]byte{1}, addressLength)
	y := bytes.Repeat([]byte{2}, addressLength)
	r := newReplica(t)
	pay := func(pool string, recipient []byte) {
		r.putPool(pool, func(s *fsmpb.PoolSettings) { s.FeeRecipient = recipient })
	}
	rivals := func() map[string][]byte {
		all := map[string][]byte{}
		for p := range r.View().Pools() {
			if d := p.GetDisputed(); d != nil {
				require.False(t, d.GetUnordered(), p.GetName())
				all[p.GetName()] = d.GetDiscarded().GetFeeRecipient()
			}
		}
		return all
	}
	pay("a", x)
	pay("b", x)
	pay("c", x)
	monday := r.View()
	pay("a", y)
	tuesday := r.View()
	pay("b", y)

	r.restoreAndBegin("mistake", snapshot(t, monday))
	require.Equal(t, map[string][]byte{"a": y, "b": y}, rivals())

	pay("c", y)
	r.restoreAndConfirm(tuesday)
	require.Equal(t, map[string][]byte{"b": y, "c": y}, rivals())
	require.Equal(t, y, r.View().Pool("a").GetSettings().GetFeeRecipient())
}

func TestRestoreOrdersBackupsOfAnyLevel(t *testing.T) {
	t.Parallel()
	for level := uint32(PoolLevel); level <= FeatureLevel; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			r.putPool("closed")
			monday := r.payTo(1)
			r.ok(&fsmpb.DeletePool{Name: "closed"})
			tuesday := r.payTo(2)

			r = restoredAfterLoss(t, FeatureLevel, monday, tuesday)
			require.True(t, proto.Equal(tuesday.Pool("a"), r.View().Pool("a")))
			require.Nil(t, r.View().Pool("closed"))
			require.True(t, r.View().Meta().GetRestore().GetUncompared())
			restoredAfterLoss(t, FeatureLevel, tuesday, monday).requireRival(2, false)

			r = restoredAfterLoss(t, FeatureLevel, monday)
			r.payTo(3)
			r.restoreAndConfirm(tuesday)
			r.requireRival(3, false)
		})
	}
}

func TestRestoreRemembersDiscardedOperatorChanges(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	monday := r.payTo(1)
	kept := &fsmpb.Token{Name: "kept", Role: "admin", Sha256: hash32(1)}
	revoked := &fsmpb.Token{Name: "revoked", Role: "admin", Sha256: sumOf([]byte("revoked"))}
	r.ok(&fsmpb.CreateToken{Token: kept})
	r.ok(&fsmpb.CreateToken{Token: revoked})
	r.describe("p", "c", "r")
	r.act(instantiate, "p", "c")
	tuesday := r.payTo(2)
	r.ok(&fsmpb.RevokeToken{Id: tokenID(revoked)})
	r.payTo(1)

	r.restoreAndConfirm(monday)
	r.restoreAndConfirm(tuesday)
	r.requireRival(1, false)
	require.True(t, r.View().Token(tokenID(revoked)).GetRevoked())
	require.False(t, r.View().Token(tokenID(kept)).GetRevoked())
	require.Nil(t, r.View().Cloud("p", "c").GetDisputed())
	require.False(t, r.View().Meta().GetRestore().GetUncompared())
}

func TestRestoreDoesNotOrderDivergedHistories(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	monday := r.payTo(1)
	first := r.payTo(2)
	second := restoredAfterLoss(t, FeatureLevel, monday).payTo(3)

	r = restoredAfterLoss(t, FeatureLevel, first)
	for _, id := range []string{"once", "again"} {
		r.restoreAndBegin(id, snapshot(t, second))
		r.requireRival(2, true)
	}
	r.restoreAndConfirm(first)
	r.requireRival(3, true)
}

func TestRestoreWithTooManyChangesStaysUnordered(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	monday := r.payTo(1)
	tuesday := r.payTo(2)
	r.payTo(3)
	for i := range uint32(maxDroppedChoices) {
		r.do(&fsmpb.PutPool{Name: "busy", Settings: poolSettings(1, maxKeys(i))})
	}
	r.restoreAndBegin("mistake", snapshot(t, monday))
	require.Len(t, r.View().Meta().GetRestore().GetDroppedChoices(), 1)
	r.restoreAndConfirm(tuesday)
	r.requireRival(3, true)
}

func TestDisputesOfLevel9AreOrderedOnlyAfterOneRestore(t *testing.T) {
	t.Parallel()
	raise := &fsmpb.RaiseFeatureLevel{Level: FeatureLevel}
	r := newReplicaAt(t, RevocationLevel)
	monday := r.payTo(1)
	tuesday := r.payTo(2)
	r.payTo(3)
	r.restoreAndBegin("mistake", snapshot(t, monday))
	r.ok(raise)
	r.requireRival(3, false)
	r.restoreAndConfirm(tuesday)
	r.requireRival(3, true)

	r = restoredAfterLoss(t, RevocationLevel, monday, tuesday)
	restoredAfterLoss(t, FeatureLevel, r.View()).requireRival(1, true)
	r.ok(raise)
	r.requireRival(1, true)
}
