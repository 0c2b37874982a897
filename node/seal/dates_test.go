package seal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestKEKKeepsItsDate(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		a := kekOf(t, keyOf("a"))
		b := kekOf(t, keyOf("b"))
		c := kekOf(t, keyOf("c"))
		first := time.Now().UTC()
		s, _ := newSolo(t, a, b)
		v := NewSealer(nil, a, b, c)
		<-time.After(time.Hour)
		second := time.Now().UTC()
		require.NoError(t, v.Add(t.Context(), s, Requester{}, idOf(t, c), false))
		<-time.After(time.Hour)
		require.NoError(t, v.Remove(t.Context(), s, Requester{}, idOf(t, a), true))
		require.Equal(t, map[string]time.Time{idOf(t, b): first, idOf(t, c): second}, Added(s.View()))
	})
}

func TestKEKOfAnOlderVersionIsDatedByTheAuditLog(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	s, v := newSolo(t, a)
	stored := func() keyringRecord {
		rec, err := decodeRecord(s.View().Secret(fsm.SecretKeyring).GetSealed())
		require.NoError(t, err)
		return rec
	}
	rec := stored()
	rec.Added = nil
	undated, err := encodeRecord(rec)
	require.NoError(t, err)
	s.do(fsmpb.NewCommand(&fsmpb.UpdateKeyring{
		Sealed: undated, Revision: s.View().Meta().GetSeal().GetRevision(), Change: fsmpb.UpdateKeyring_CHANGE_REWRAP,
		CurrentVersion: 1, OldestVersion: 1,
	}))
	installed := time.UnixMilli(s.View().Meta().GetSeal().GetSinceWallMs()).UTC().Truncate(time.Second)
	want := map[string]time.Time{idOf(t, a): installed}
	require.Equal(t, want, Added(s.View()))

	require.NoError(t, v.Rotate(t.Context(), s, Requester{}))
	require.Equal(t, want, stored().Added, "the date outlasts its audit record")
}
