package seal

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// restore restores a backup, and starts a session in the same Raft term.
func (s *solo) restore(data []byte, index uint64) {
	s.t.Helper()
	sum := sha256.Sum256(data)
	s.do(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data}))
	s.do(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: "r", Sha256: sum[:], Index: index, ClusterId: testCluster, Force: true,
	}))
	s.do(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "n1-a"}))
}

// rotatedAfterBackup returns a cluster that rotated its data key after a backup, and a function
// that restores the backup.
func rotatedAfterBackup(t *testing.T, kek KEK) (s *solo, leader *Sealer, goBack func()) {
	t.Helper()
	s, leader = newSolo(t, kek)
	s.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	var data bytes.Buffer
	view := s.View()
	_, err := view.WriteTo(&data)
	require.NoError(t, err)
	require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
	require.NoError(t, leader.Open(t.Context(), s.View()))
	return s, leader, func() { s.restore(data.Bytes(), view.Meta().GetAppliedIndex()) }
}

// A backup is restored between encrypting a secret and proposing it, and a new data key then gets
// the same version. The proposal is refused, and the secret is encrypted again.
func TestRestoreRefusesSecretsEncryptedBeforeIt(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("a"))
	s, leader, goBack := rotatedAfterBackup(t, kek)
	restore := func() {
		goBack()
		require.NoError(t, leader.Open(t.Context(), s.View()))
		require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
		require.NoError(t, leader.Open(t.Context(), s.View()))
	}

	pubkey := bytes.Repeat([]byte{9}, fsm.PubkeyLength)
	id := strings.Repeat("09", fsm.PubkeyLength)
	tried := 0
	s.before = restore
	_, err := ProposeSealed(t.Context(), leader, s, func(ring *Keyring) (*fsmpb.Command, error) {
		tried++
		sealed, err := ring.Seal(KindKey, id, []byte("secret"))
		return fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: sealed}},
		}), err
	})
	require.NoError(t, err)
	require.Equal(t, 2, tried)
	ring, err := leader.Keyring(s.View())
	require.NoError(t, err)
	plain, err := ring.Open(KindKey, id, s.View().Key(pubkey).GetSealed())
	require.NoError(t, err)
	require.Equal(t, "secret", string(plain))
}

// The keyring is changed before a restore, and proposed after it, when the restored keyring has
// reached the same revision. Accepting it would make the secrets of the restored state unreadable.
func TestRestoreRejectsTheReplacedKeyring(t *testing.T) {
	t.Parallel()
	s, leader := newSolo(t, kekOf(t, keyOf("a")))
	s.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: 1}))
	var data bytes.Buffer
	view := s.View()
	_, err := view.WriteTo(&data)
	require.NoError(t, err)
	require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
	s.before = func() {
		s.restore(data.Bytes(), view.Meta().GetAppliedIndex())
		require.NoError(t, leader.Open(t.Context(), s.View()))
		require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
		ring, err := leader.Keyring(s.View())
		require.NoError(t, err)
		s.bring(ring, 7) // encrypted by the restored history's data key
	}
	require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
	require.Equal(t, uint32(3), s.View().Meta().GetSeal().GetCurrentVersion())
	require.NoError(t, leader.Open(t.Context(), s.View()))
	ring, err := leader.Keyring(s.View())
	require.NoError(t, err)
	_, err = ring.Open(KindKey, hex.EncodeToString(pubkeyOf(7)), s.View().Key(pubkeyOf(7)).GetSealed())
	require.NoError(t, err)
}

// After a restore, new data keys get the versions of lost ones. A sealer that still has the lost
// ones must not use them.
func TestSealerAfterARestore(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("a"))
	s, leader, goBack := rotatedAfterBackup(t, kek)
	lost, err := leader.Keyring(s.View())
	require.NoError(t, err)
	wrong, err := lost.Seal(KindSeed, SeedID, []byte("x"))
	require.NoError(t, err)

	goBack()
	_, usable := leader.Usable(s.View())
	require.False(t, usable, "another history: nothing is done before the keyring was opened anew")

	other := NewSealer(nil, kek)
	require.NoError(t, other.Open(t.Context(), s.View()))
	require.NoError(t, other.Rotate(t.Context(), s, Requester{}))
	_, usable = leader.Usable(s.View())
	require.False(t, usable, "its data key of this term is another one")
	require.NoError(t, leader.Open(t.Context(), s.View()))
	ring, err := leader.Keyring(s.View())
	require.NoError(t, err)
	_, err = ring.Open(KindSeed, SeedID, wrong)
	require.Error(t, err, "one term, two data keys")
}
