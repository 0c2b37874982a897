package seal

import (
	"bytes"
	"crypto/sha256"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// restoreOver restores a state over the running one, as the leader does.
func (s *solo) restoreOver(backup *fsm.View) {
	s.t.Helper()
	var data bytes.Buffer
	_, err := backup.WriteTo(&data)
	require.NoError(s.t, err)
	sum := sha256.Sum256(data.Bytes())
	s.do(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data.Bytes()}))
	s.do(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: "r", Sha256: sum[:], Index: backup.Meta().GetAppliedIndex(), ClusterId: testCluster, Force: true,
		RemovedKeks: RemovalsOf(s.View()).Since(RemovalsOf(backup)),
	}))
	s.do(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "n1-a"}))
}

func TestRestoreRemovesRevokedKEKsAgain(t *testing.T) {
	t.Parallel()
	for _, history := range []string{"both keys in the backup", "only the leaked one", "only the other one"} {
		t.Run(history, func(t *testing.T) {
			t.Parallel()
			keks := []KEK{kekOf(t, keyOf("a")), kekOf(t, keyOf("b"))}
			inBackup := map[string][]KEK{
				"both keys in the backup": keks,
				"only the leaked one":     keks[:1],
				"only the other one":      keks[1:],
			}
			s, _ := newSolo(t, inBackup[history]...)
			s.RaiseFeatureLevel()
			leader := NewSealer(nil, keks...)
			require.NoError(t, leader.Open(t.Context(), s.View()))
			backup := s.View()
			former, err := leader.SessionKey(backup)
			require.NoError(t, err)
			leader.identify(t.Context(), backup)
			leaked := leader.Identities()[0].ID
			other := leader.Identities()[1].ID
			require.NoError(t, leader.Add(t.Context(), s, Requester{}, leaked, false))
			require.NoError(t, leader.Add(t.Context(), s, Requester{}, other, false))
			require.NoError(t, leader.Remove(t.Context(), s, Requester{}, leaked, false))

			s.restoreOver(backup)
			require.NoError(t, leader.Open(t.Context(), s.View()))
			_, err = leader.SessionKey(s.View())
			require.ErrorIs(t, err, ErrRemoved)
			require.ErrorIs(t, leader.Add(t.Context(), s, Requester{}, leaked, false), ErrRemoved)
			if history == "only the leaked one" {
				_, err = leader.maintainOnce(t.Context(), s)
				require.NoError(t, err)
				require.ErrorIs(t, WhyNotRemoved(s.View(), leaked), ErrLastKey)
				require.NoError(t, leader.Add(t.Context(), s, Requester{}, other, false))
			}
			_, err = leader.maintainOnce(t.Context(), s)
			require.NoError(t, err)
			require.Empty(t, s.View().RemovedKEKs())
			require.Equal(t, []string{leaked}, Removed(s.View()))
			require.Error(t, NewSealer(nil, keks[0]).Open(t.Context(), s.View()))
			require.NoError(t, leader.Open(t.Context(), s.View()))
			present, err := leader.SessionKey(s.View())
			require.NoError(t, err)
			require.NotEqual(t, former, present, "the root key is new")
		})
	}
}

// The keyring is outside the state machine's table of safe sides, because only this package can
// read it.
func TestRestoreHasASafeSideForEveryKeyringField(t *testing.T) {
	t.Parallel()
	sides := map[string]string{
		"Version": "the backup's",
		"Keys":    "the backup's, which its secrets need",
		"Wraps":   "the backup's, less the keys that were removed since",
		"Removed": "both, through Removals.Since",
		"Added":   "the backup's, which belong to its Wraps",
	}
	for field := range reflect.TypeFor[keyringRecord]().Fields() {
		require.Contains(t, sides, field.Name,
			"say here what a restore does with the field, and build that in removeagain.go")
	}
}
