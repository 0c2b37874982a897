package cli

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestPQExportCanBeImportedElsewhere(t *testing.T) {
	t.Parallel()
	k := theOwnKey(t)
	for _, layout := range []string{"lighthouse", "teku", "prysm"} {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			cluster, pubkey := withPQValidator(t)
			sh, out := at(cluster), filepath.Join(t.TempDir(), "out")
			sh.completes(t, "keys", "import",
				k.folder(t, pubkey, pqFiles{ownHistory: k.history(t, 0, usedLeaves(7, 9))}))
			for range 2 {
				sh.completes(t, exportTo(out, pubkey, "--layout", layout)...)
			}
			opened, history := readExportedKey(t, out)
			require.Equal(t, k.Key, opened.Key)
			require.Equal(t, usedLeaves(ownProofLeaf, ownProofLeaf, 7, 9).Used, history.Used)
			require.NotZero(t, history.Attestation.Target, "the pod can have signed")
			exists := map[string]bool{"*.xmsscache": true, "*.vrfcache": true, "*.json": layout != "teku"}
			for pattern, want := range exists {
				names, _ := filepath.Glob(filepath.Join(out, transfer.PQFolder, pattern))
				require.Equal(t, want, len(names) > 0, pattern)
			}
			require.Contains(t, sh.completes(t, "keys", "check", out).out, "2 keystores")

			next := clienttest.Start(t, 1)
			next.RecordChainID(clienttest.ChainID)
			got := at(next).completes(t, "keys", "import", out)
			require.Regexp(t, "(?s)POST-QUANTUM KEY OF.* imported", got.out)
			require.NotContains(t, got.err, "building the caches")
		})
	}
}

func TestPQExportOfADerivedKeyHasItsPath(t *testing.T) {
	t.Parallel()
	cluster, pubkey := withPQValidator(t)
	c, err := client.New(client.Config{Servers: cluster.URLs(), Token: clienttest.Token, Dial: porttest.Dialer(t)})
	require.NoError(t, err)
	defer c.Close()
	seed, _, err := c.AccountSeed(t.Context(), clienttest.ChainID, 2, wire.PQAccount{Pubkey: pubkey.String()})
	require.NoError(t, err)
	built, err := leanxmss.Build(t.Context(), seed, leanxmss.Size{XMSS: 2, VRF: 2}, leanxmss.Options{})
	require.NoError(t, err)
	require.NoError(t, c.PutPQCache(t.Context(), built.Key, leanxmss.XMSS, built.XMSS.Bytes()))
	require.NoError(t, c.PutPQCache(t.Context(), built.Key, leanxmss.VRF, built.VRF.Bytes()))
	require.NoError(t, c.PutPQTrees(t.Context(), pubkey, built.Key, nil))

	out := t.TempDir()
	at(cluster).completes(t, exportTo(out, pubkey)...)
	opened, history := readExportedKey(t, out)
	require.Equal(t, built.Key, opened.Key)
	require.Equal(t, "m/5326/3600/1337/0/0/0", opened.Path.String())
	require.Equal(t, usedLeaves(0, 0).Used, history.Used)
	at(cluster).refusesWith(t, "derived from the seed", "keys", "erase", pubkey.String(), "--yes", "--keystores-opened")
}

func TestPQExportWithoutItsCachesRetiresNothing(t *testing.T) {
	t.Parallel()
	cluster, pubkey := withPQValidator(t)
	sh, dir, out := at(cluster), theOwnKey(t).folder(t, pubkey, nil), filepath.Join(t.TempDir(), "out")
	sh.completes(t, "keys", "import", dir)
	require.NoError(t, os.RemoveAll(cluster.CacheFolder))
	sh.refusesWith(t, "nothing was exported", exportTo(out, pubkey)...)
	require.NoDirExists(t, out)
	require.Contains(t, sh.completes(t, "keys", "list", "--state", "free").out, pubkey.String())

	sh.completes(t, "keys", "import", dir)
	sh.completes(t, exportTo(out, pubkey)...)
}

func TestSeedIsErasedOnlyAfterAnExportWithIt(t *testing.T) {
	t.Parallel()
	var isOld atomic.Bool
	cluster, pubkey := withPQValidator(t, func(c *clienttest.Cluster) {
		// Without the preview, the request is that of a client of 0.12.0.
		c.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			isHidden := isOld.Load() && strings.HasSuffix(r.URL.Path, "export-previews")
			if isHidden {
				clienttest.Problem(w, http.StatusNotFound, "not-found", "no such path")
			}
			return isHidden
		}
	})
	sh, out := at(cluster), t.TempDir()
	erase := []string{"keys", "erase", pubkey.String(), "--yes", "--keystores-opened"}
	sh.completes(t, "keys", "import", theOwnKey(t).folder(t, pubkey, nil))
	sh.refusesWith(t, "only copy", erase...)
	isOld.Store(true)
	require.Contains(t, sh.completes(t, exportTo(out, pubkey)...).err, "also has a post-quantum key")
	sh.refusesWith(t, "did not include its post-quantum key", erase...)
	isOld.Store(false)
	sh.completes(t, exportTo(out, pubkey)...)
	sh.completes(t, erase...)

	again := t.TempDir()
	sh.completes(t, exportTo(again, pubkey, "--again")...)
	require.NoDirExists(t, filepath.Join(again, transfer.PQFolder))
}

func TestPQKeyThatWasAwayNeedsItsHistory(t *testing.T) {
	t.Parallel()
	k := theOwnKey(t)
	cluster, pubkey := withPQValidator(t)
	sh, first, second := at(cluster), t.TempDir(), t.TempDir()
	sh.completes(t, "keys", "import", k.folder(t, pubkey, nil))
	sh.completes(t, exportTo(first, pubkey)...)
	names, _ := filepath.Glob(filepath.Join(first, transfer.PQFolder, "signing_protection*"))
	_, exported := readExportedKey(t, first)
	later := usedLeaves(10, 12)
	later.Block = &signinghistory.Block{Slot: exported.Block.Slot + 1}
	require.NoError(t, os.WriteFile(names[0], k.history(t, 0, later), 0o600))
	sh.completes(t, exportTo(first, pubkey)...)

	require.Contains(t, sh.completes(t, "keys", "import", first, "--bls-only").err, "may have used leaves since")
	sh.completes(t, "keys", "confirm-stopped", pubkey.String())
	sh.refusesWith(t, "with the newest history", exportTo(second, pubkey)...)
	sh.completes(t, "keys", "import", first)
	sh.completes(t, exportTo(second, pubkey)...)
	_, history := readExportedKey(t, second)
	require.Equal(t, usedLeaves(ownProofLeaf, ownProofLeaf, 10, 12).Used, history.Used)
}

func TestPQImportStoresTheHistorysSignatures(t *testing.T) {
	t.Parallel()
	k, bls := theOwnKey(t), foreignKey(t, 1)
	cluster := clienttest.Start(t, 1)
	cluster.RecordChainID(clienttest.ChainID)
	cluster.ImportKeys(bls)
	signed := usedLeaves(6, 8)
	signed.Block = &signinghistory.Block{Slot: 4321}
	signed.Attestation = &signinghistory.Attestation{Source: 120, Target: 123}
	at(cluster).completes(t, "keys", "import",
		k.folder(t, bls.PublicKey(), pqFiles{ownHistory: k.history(t, 0, signed)}))
	slot, target := cluster.HighestSigned(bls.PublicKey())
	require.EqualValues(t, 4321, slot)
	require.EqualValues(t, 123, target)
}
