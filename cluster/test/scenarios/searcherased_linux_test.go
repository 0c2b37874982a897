//go:build integration

package scenarios

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/failpoint"
)

const (
	// entriesPerSnapshot is what a failpoint makes of the 65,536 entries after which a node writes
	// a snapshot at the latest. It shortens the log in the same proportion.
	entriesPerSnapshot = 32
	// snapshotsInThreeWeeks is the least that an idle cluster writes, with a tick every 5 seconds.
	snapshotsInThreeWeeks = 21 * 24 * 60 * 60 / 5 / 65_536
)

// erasureSearch is a cluster with two imported keys, one of which is erased.
type erasureSearch struct {
	*launcher

	t            *testing.T
	client       *client.Client
	erased, kept validator.PublicKey
	secrets      []secret
}

// TestErasedSecretIsFoundNowhere erases a key that was re-encrypted, and restores a backup that has
// its secret. After as many small entries as an idle cluster writes in three weeks, neither the
// secret nor one of its ciphertexts is in a data folder or a new backup.
func TestErasedSecretIsFoundNowhere(t *testing.T) {
	t.Parallel()
	points := failpoint.Folder(t.TempDir())
	require.NoError(t, points.SnapshotOften())
	r := &erasureSearch{t: t, launcher: newLauncherWithFailpoints(t, 3, points)}
	require.NoError(t, r.StartNodes(t.Context()))
	require.NoError(t, r.InitSeed(t.Context()))
	var err error
	r.client, err = r.NewClient(r.AdminToken(), r.APIs()...)
	require.NoError(t, err)
	defer r.client.Close()

	r.importKeys()
	older, first := r.backup()
	r.must("seal", "rotate")
	require.Eventually(t, func() bool { return len(r.sealStatus(t).Terms) == 1 }, patience, pollTime)
	_, second := r.backup()
	r.secrets = append(r.secrets,
		secretBytes("first ciphertext", first.Key(r.erased[:]).GetSealed()),
		secretBytes("second ciphertext", second.Key(r.erased[:]).GetSealed()),
		secretBytes("control: kept key", first.Key(r.kept[:]).GetSealed()))
	r.idleUntilSnapshot()

	r.must("keys", "confirm-stopped", "--all-imported", "--without-deposit")
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := r.keysteward(t, "keys", "export", r.erased.String(),
			"--out", r.Path("left"), "--layout", "teku", "--yes")
		require.NoError(c, err, out)
	}, patience, pollTime)
	r.must("keys", "erase", r.erased.String(), "--keystores-opened", "--yes")
	r.requireNoneInNewBackup()
	r.must("restore", older, "--force-older", "--yes")
	require.NoError(t, r.AwaitReady(t.Context()))
	key, err := r.client.Key(t.Context(), r.erased)
	require.NoError(t, err)
	require.NotZero(t, key.ErasedAt)
	require.Equal(t, fsm.RetiredExported, key.RetiredReason)
	r.must("restore", "confirm", "--validators-stopped", "--wait")
	r.requireNoneInNewBackup()

	for range snapshotsInThreeWeeks {
		r.idleUntilSnapshot()
	}
	require.NoError(t, r.Stop())
	s := newSearcher(r.secrets)
	p := places{}
	for i := range r.Count() {
		p.addFolder(t, s, r.Path(nodeName(i)))
		p.requireFoundIn(t, "control: kept key", r.DataDir(i))
	}
	p.requireNone(t)
}

func (r *erasureSearch) must(name string, args ...string) {
	r.t.Helper()
	out, err := r.keysteward(r.t, name, args...)
	require.NoError(r.t, err, out)
}

func (r *erasureSearch) importKeys() {
	t := r.t
	t.Helper()
	seed, err := validator.SeedFromBytes(decodeHex(t, randomHex()+randomHex()))
	require.NoError(t, err)
	var keys []keystore.Key
	for i := range uint64(2) {
		key, err := seed.SigningKey(i)
		require.NoError(t, err)
		keys = append(keys, keystore.Key{Secret: key, Path: validator.SigningPath(i)})
	}
	r.erased = keys[0].Secret.PublicKey()
	r.kept = keys[1].Secret.PublicKey()
	r.secrets = append(r.secrets, secretBytes("erased key", keys[0].Secret.Bytes()))
	password, err := keystore.NewPassword([]byte(randomHex()))
	require.NoError(t, err)
	_, err = keystore.Write(t.Context(), r.Path("brought"), keystore.Teku, keys, keystore.Options{Password: password})
	require.NoError(t, err)
	r.must("keys", "import", r.Path("brought"))
}

// backup takes a backup, and returns its file and its state.
func (r *erasureSearch) backup() (string, *fsm.View) {
	t := r.t
	t.Helper()
	path := filepath.Join(t.TempDir(), "keysteward.backup")
	r.must("backup", "--output", path)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	in := bytes.NewReader(content)
	header, err := backup.ReadHeader(in)
	require.NoError(t, err)
	state, err := backup.NewReader(in, header, nil)
	require.NoError(t, err)
	machine := fsm.New()
	require.NoError(t, machine.Restore(state))
	return path, machine.View()
}

func (r *erasureSearch) requireNoneInNewBackup() {
	t := r.t
	t.Helper()
	path, state := r.backup()
	require.NoError(t, state.Check())
	control := secretBytes("control: in this backup", state.Key(r.kept[:]).GetSealed())
	p := places{}
	require.NoError(t, p.addFile(newSearcher(append(slices.Clone(r.secrets), control)), path))
	p.requireFound(t, control.name, path)
	p.requireNone(t)
}

// idleUntilSnapshot writes entries that change nothing, like ticks, until each node has written
// another snapshot.
func (r *erasureSearch) idleUntilSnapshot() {
	t := r.t
	t.Helper()
	newest := func(i int) []string {
		found, _ := filepath.Glob(filepath.Join(r.DataDir(i), "snapshots", "*", "meta.sha256"))
		return found
	}
	var before []string
	for i := range r.Count() {
		before = append(before, newest(i)...)
	}
	for range entriesPerSnapshot {
		_, err := r.client.EraseKeys(t.Context(), []validator.PublicKey{r.kept}, nil)
		require.Error(t, err)
	}
	isNew := func(path string) bool { return !slices.Contains(before, path) }
	for i := range r.Count() {
		require.Eventually(t, func() bool { return slices.ContainsFunc(newest(i), isNew) }, patience, pollTime)
	}
}
