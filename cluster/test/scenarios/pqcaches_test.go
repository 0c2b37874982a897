//go:build integration

package scenarios

import (
	"encoding/hex"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// cacheTest is a cluster with one post-quantum key.
type cacheTest struct {
	*launcher

	t      *testing.T
	client *client.Client
	built  *leanxmss.Built
}

func TestNoCacheIsLost(t *testing.T) {
	t.Parallel()
	d := &cacheTest{t: t, launcher: newLauncher(t, 3)}
	var flags []string
	d.Flags = func(int) []string { return flags }
	require.NoError(t, d.StartNodes(t.Context()))
	require.NoError(t, d.InitSeed(t.Context()))
	d.connect()
	d.buildKey()
	d.requireEverywhere("a new key")

	leader, err := d.AwaitLeader(t.Context())
	require.NoError(t, err)
	damaged := make([]byte, len(d.built.VRF.Bytes()))
	name := pqfile.CacheName(d.built.Key.VRFRoot[:], leanxmss.VRF)
	require.NoError(t, os.WriteFile(filepath.Join(d.DataDir(leader), pqfile.CacheFolder, name), damaged, 0o600))
	file := filepath.Join(t.TempDir(), "state.ksbackup")
	require.Contains(t, d.must("backup", "--out", file), "2 caches of post-quantum keys, 2 of them new")
	d.requireEverywhere("a damaged file")

	d.loseDisks(leader)
	d.startNode(t, leader)
	d.requireEverywhere("a lost disk")

	d.recoverFromOneFolder()
	d.requireEverywhere("a recovery with two new members")

	d.loseEverything()
	require.Contains(t, d.must("restore", file, "--yes"), "uploaded 2 caches")
	d.requireEverywhere("the restore of a file")

	destination := t.TempDir()
	flags = []string{"--backup-every", "1h", "--backup-to", destination}
	for i := range 3 {
		d.stopNode(t, i, syscall.SIGKILL)
	}
	require.NoError(t, d.Restart(t.Context()))
	d.requireIn(destination, "a scheduled backup")
	var stored []string
	require.Eventually(t, func() bool {
		stored, _ = filepath.Glob(filepath.Join(destination, "*"+backup.Suffix))
		return len(stored) > 0
	}, patience, pollTime)
	d.loseEverything()
	require.Contains(t, d.must("restore", "--stored", filepath.Base(stored[0]), "--yes"), "has all caches")
	d.requireEverywhere("the restore of a scheduled backup")
}

func (d *cacheTest) connect() {
	var err error
	d.client, err = client.New(client.Config{Servers: d.APIs(), TokenFile: d.AdminToken(), RetryFor: patience})
	require.NoError(d.t, err)
	d.t.Cleanup(d.client.Close)
}

func (d *cacheTest) must(command string, args ...string) string {
	d.t.Helper()
	out, err := d.keysteward(d.t, command, args...)
	require.NoError(d.t, err, out)
	return out
}

func (d *cacheTest) buildKey() {
	t, ctx := d.t, d.t.Context()
	require.Eventually(t, func() bool {
		status, _ := d.requestKeys(t, "pod", 1)
		return status == http.StatusOK
	}, 2*patience, pollTime)
	page, err := d.client.KeyPage(ctx, wire.KeyStateHeld, "")
	require.NoError(t, err)
	pubkey, err := validator.ParsePublicKey(page.Keys[0].Pubkey)
	require.NoError(t, err)
	seed, choice, err := d.client.AccountSeed(ctx, int64(d.Chain().ChainID), 4, wire.PQAccount{Pubkey: pubkey.String()})
	require.NoError(t, err)
	d.built, err = leanxmss.Build(ctx, seed, leanxmss.Size{XMSS: choice.LogLeaves, VRF: choice.LogSlots},
		leanxmss.Options{Workers: 1})
	require.NoError(t, err)
	require.NoError(t, d.client.CheckPQRoom(ctx, 1<<20))
	require.ErrorContains(t, d.client.CheckPQRoom(ctx, 1<<60), "enlarge its disk")
	require.NoError(t, d.client.PutPQCache(ctx, d.built.Key, leanxmss.XMSS, d.built.XMSS.Bytes()))
	require.NoError(t, d.client.PutPQCache(ctx, d.built.Key, leanxmss.VRF, d.built.VRF.Bytes()))
	require.NoError(t, d.client.PutPQTrees(ctx, pubkey, d.built.Key, nil))
}

func (d *cacheTest) requireIn(folder, after string) {
	d.t.Helper()
	require.EventuallyWithT(d.t, func(t *assert.CollectT) {
		for name, want := range map[string][]byte{
			hex.EncodeToString(d.built.Key.PublicKey[:]) + ".xmsscache": d.built.XMSS.Bytes(),
			hex.EncodeToString(d.built.Key.VRFRoot[:]) + ".vrfcache":    d.built.VRF.Bytes(),
		} {
			got, err := os.ReadFile(filepath.Join(folder, "pq-caches", name))
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}, patience, pollTime, after)
}

func (d *cacheTest) requireEverywhere(after string) {
	d.t.Helper()
	for i := range 3 {
		d.requireIn(d.DataDir(i), after)
	}
	d.awaitVoters(d.t, 3)
	missing, err := d.client.MissingPQCaches(d.t.Context(), nil)
	require.NoError(d.t, err)
	require.Empty(d.t, missing, after)
}

func (d *cacheTest) loseDisks(nodes ...int) {
	for _, i := range nodes {
		d.stopNode(d.t, i, syscall.SIGKILL)
		require.NoError(d.t, os.RemoveAll(d.DataDir(i)))
	}
}

func (d *cacheTest) loseEverything() {
	d.loseDisks(0, 1, 2)
	require.NoError(d.t, d.Restart(d.t.Context()))
	d.awaitVoters(d.t, 3)
	d.connect()
}

// recoverFromOneFolder recovers the first node without its caches. The only copies are those that
// the operator has kept in the second node's emptied folder.
func (d *cacheTest) recoverFromOneFolder() {
	t := d.t
	for i := range 3 {
		d.stopNode(t, i, syscall.SIGKILL)
	}
	d.loseDisks(1, 2)
	var out strings.Builder
	recovery := []string{"cluster", "recover", "--data-dir", d.DataDir(0), "--yes"}
	require.NoError(t, d.Execute(t.Context(), recovery, &out, &out), &out)
	d.requireIn(d.DataDir(0), "a recovery")
	require.NoError(t, os.Mkdir(d.DataDir(1), 0o700))
	require.NoError(t, os.Rename(filepath.Join(d.DataDir(0), pqfile.CacheFolder),
		filepath.Join(d.DataDir(1), pqfile.CacheFolder)))
	d.startNode(t, 0)
	d.awaitVoters(t, 1)
	require.NoError(t, d.Restart(t.Context()))
}
