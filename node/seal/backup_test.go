package seal

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
)

func manifestOf(view *fsm.View) *backup.Manifest {
	return &backup.Manifest{
		FileID:    backup.NewFileID(),
		ClusterID: view.Meta().GetClusterId(),
		Keyring:   view.Secret(fsm.SecretKeyring).GetSealed(),
	}
}

// agree reports whether a backup encrypted with one key can be read with the other.
func agree(t *testing.T, m *backup.Manifest, made, read backup.Key) bool {
	t.Helper()
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, made, m)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	_, _, err = backup.Verify(&file, &read)
	return err == nil
}

func TestBackupKeyIsFoundAgain(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("1"))
	_, record := ringOf(t, kek, testCluster)
	view := stateWith(t, record)
	m := manifestOf(view)
	made, err := openSealer(t, view, kek).BackupKey(view, m.FileID)
	require.NoError(t, err)
	// A node of another cluster, without a keyring.
	read, err := NewSealer(nil, kekOf(t, keyOf("2")), kek).OpenBackup(t.Context(), m)
	require.NoError(t, err)
	require.True(t, agree(t, m, made, read))
	other := *m
	other.FileID = backup.NewFileID()
	read, err = NewSealer(nil, kek).OpenBackup(t.Context(), &other)
	require.NoError(t, err)
	require.False(t, agree(t, m, made, read), "a file's key is its own")
}

func TestBackupThatDoesNotOpen(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("1"))
	_, record := ringOf(t, kek, testCluster)
	m := manifestOf(stateWith(t, record))
	_, err := NewSealer(nil, kekOf(t, keyOf("2"))).OpenBackup(t.Context(), m)
	require.ErrorIs(t, err, backup.ErrForeign)
	require.ErrorIs(t, err, ErrNotWrapped)
	missing, err := ParseKEK("file:/nowhere/at/all")
	require.NoError(t, err)
	_, err = NewSealer(nil, missing).OpenBackup(t.Context(), m)
	require.ErrorIs(t, err, node.ErrSealed)
	for name, spoil := range map[string]func(*backup.Manifest){
		"other cluster": func(m *backup.Manifest) { m.ClusterID = "other" },
		"no keyring":    func(m *backup.Manifest) { m.Keyring = []byte("{}") },
		"nonsense":      func(m *backup.Manifest) { m.Keyring = []byte(strings.Repeat("[", 9)) },
	} {
		bad := *m
		spoil(&bad)
		_, err := NewSealer(nil, kek).OpenBackup(t.Context(), &bad)
		require.ErrorIs(t, err, backup.ErrForeign, name)
	}
}

func TestBackupKeyNeedsTheKeyring(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("1"))
	_, record := ringOf(t, kek, testCluster)
	view := stateWith(t, record)
	_, err := NewSealer(nil, kek).BackupKey(view, backup.NewFileID())
	require.ErrorIs(t, err, node.ErrSealed)
	_, err = openSealer(t, stateWith(t, nil), kek).BackupKey(stateWith(t, nil), backup.NewFileID())
	require.ErrorIs(t, err, node.ErrSealed)
	// While a changed keyring is being opened, the previous one is used, but not for backups: the
	// state's keyring could not authenticate them.
	sealer := openSealer(t, view, kek)
	_, next := ringOf(t, kek, testCluster)
	_, err = sealer.BackupKey(stateWith(t, next), backup.NewFileID())
	require.ErrorIs(t, err, node.ErrSealed)
}

// A new root key changes the backup key, so a removed key-encryption key cannot forge later
// backups.
func TestBackupKeyChangesWithTheRootKey(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("1"))
	_, record := ringOf(t, kek, testCluster)
	r, err := decryptKeyring(t.Context(), testCluster, record, []KEK{kek})
	require.NoError(t, err)
	m := &backup.Manifest{FileID: backup.NewFileID(), ClusterID: testCluster, Keyring: record}
	before, err := r.backupKey(m.FileID)
	require.NoError(t, err)
	r.rotate()
	after, err := r.backupKey(m.FileID)
	require.NoError(t, err)
	require.True(t, agree(t, m, before, after), "a new data key changes nothing")
	require.NoError(t, r.rotateRootKey(t.Context(), []KEK{kek}))
	after, err = r.backupKey(m.FileID)
	require.NoError(t, err)
	require.False(t, agree(t, m, before, after))
	m.Keyring, err = r.encode()
	require.NoError(t, err)
	read, err := NewSealer(nil, kek).OpenBackup(t.Context(), m)
	require.NoError(t, err)
	require.True(t, agree(t, m, after, read), "and is the one in the new record")
}
