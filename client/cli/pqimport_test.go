package cli

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
)

// requireOnlyChecks fails if a request could have changed the cluster.
func requireOnlyChecks(t *testing.T, requests []clienttest.Request) {
	t.Helper()
	for _, r := range requests {
		isCheck := r.Method == http.MethodGet || r.Path == "/v1/keys/lookup" || strings.Contains(r.Query, "dryRun=true")
		require.True(t, isCheck, "%s %s", r.Method, r.Path)
	}
}

func TestPQImportTakesTheDepositCLIsFolder(t *testing.T) {
	t.Parallel()
	k, bls := theOwnKey(t), foreignKey(t, 1)
	cluster := clienttest.Start(t, 1)
	cluster.RecordChainID(clienttest.ChainID)
	sh := at(cluster)
	sh.refusesWith(t, "import its BLS keystore first", "keys", "import", k.folder(t, bls.PublicKey(), nil))

	dir := k.folder(t, bls.PublicKey(), pqFiles{ownBLSKeystore: encrypted(t, bls), ownXMSSCache: nil, ownVRFCache: nil})
	require.Contains(t, sh.completes(t, "keys", "check", dir, "--keys", "1").out, k.Key.PublicKey.String())
	row := `(?s)POST-QUANTUM KEY OF.*` + bls.PublicKey().String() + ` +`
	require.Regexp(t, row+"would be imported", sh.completes(t, "keys", "import", dir, "--dry-run").out)
	require.Empty(t, cluster.Imported())
	require.Regexp(t, row+"imported", sh.completes(t, "keys", "import", filepath.Join(dir, "validator_keys")).out)
	require.Regexp(t, row+"known", sh.completes(t, "keys", "import", filepath.Join(dir, ownKeystore)).out)
}

func TestPQImportOfAWrongFolderChangesNothing(t *testing.T) {
	t.Parallel()
	k, bls, other := theOwnKey(t), foreignKey(t, 1), foreignKey(t, 2).PublicKey()
	pubkey, blsKeystore := bls.PublicKey(), encrypted(t, bls)
	foreign, err := buildOwnKey('b', 5)
	require.NoError(t, err)
	registration := k.registration(t, pubkey, clienttest.ChainID, k.Key.VRFRoot)
	future := usedLeaves()
	future.Attestation = &signinghistory.Attestation{Source: 1, Target: 1 << 40}
	half := func(content []byte) []byte { return content[:len(content)/2] }
	for want, changes := range map[string]pqFiles{
		"no history":                        {ownHistory: nil},
		"neither a registration file":       {ownRegistration: nil},
		ownKeystore + ": ":                  {ownKeystore: half(k.keystore)},
		ownHistory + ": ":                   {ownHistory: half(k.history(t, 0, usedLeaves(1, 2)))},
		ownRegistration + ": ":              {ownRegistration: half(registration)},
		ownVRFCache + ": ":                  {ownVRFCache: half(k.VRF.Bytes())},
		ownXMSSCache + ": ":                 {ownXMSSCache: append(bytes.Clone(k.XMSS.Bytes()), 0)},
		"do not lead to the key's XMSS":     {ownXMSSCache: foreign.XMSS.Bytes()},
		"do not lead to the key's VRF":      {ownVRFCache: foreign.VRF.Bytes()},
		"wrong password":                    {"password.txt": []byte("wrong horse")},
		"a key must serve only one network": {ownHistory: k.history(t, 1, usedLeaves())},
		"are for different networks":        {"second.json": k.history(t, 1, usedLeaves())},
		"the current epoch is":              {ownHistory: k.history(t, 0, future)},
		"registers its key on chain 5":      {ownRegistration: k.registration(t, pubkey, 5, k.Key.VRFRoot)},
		"another VRF root":                  {ownRegistration: k.registration(t, pubkey, 1337, foreign.Key.VRFRoot)},
		"must never serve two validators":   {"second.json": k.registration(t, other, 1337, k.Key.VRFRoot)},
		"which the cluster lacks":           {ownRegistration: k.registration(t, other, 1337, k.Key.VRFRoot)},
		"is for chain 5, but the cluster": {
			"keystore-2.json": foreign.keystore, "history-2.json": foreign.history(t, 0, usedLeaves()),
		},
	} {
		t.Run(filepath.Base(want), func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			cluster.RecordChainID(clienttest.ChainID)
			changes[ownBLSKeystore] = blsKeystore
			got := at(cluster).run(t, "keys", "import", k.folder(t, pubkey, changes))
			require.NotZero(t, got.code)
			require.Contains(t, got.err, want)
			require.Contains(t, got.err, "nothing was imported")
			requireOnlyChecks(t, cluster.Requests())
		})
	}
}

func TestPQImportCanBeLeftOut(t *testing.T) {
	t.Parallel()
	bls := foreignKey(t, 1)
	dir := theOwnKey(t).folder(t, bls.PublicKey(), pqFiles{ownBLSKeystore: encrypted(t, bls), ownHistory: nil})
	cluster := clienttest.Start(t, 1)
	at(cluster).refusesWith(t, "no history", "keys", "check", dir)
	require.Contains(t, at(cluster).completes(t, "keys", "import", dir, "--bls-only").out, "left out by --bls-only")
	require.Len(t, cluster.Imported(), 1)
}

func TestPQImportWarnsOfAHistoryWithoutItsKeystore(t *testing.T) {
	t.Parallel()
	k, bls := theOwnKey(t), foreignKey(t, 1)
	dir := k.folder(t, bls.PublicKey(), pqFiles{ownBLSKeystore: encrypted(t, bls), ownKeystore: nil})
	got := at(clienttest.Start(t, 1)).completes(t, "keys", "import", dir)
	require.Contains(t, got.err, k.Key.PublicKey.String()+", is not imported")
}

func TestPQImportRefusesAPrunedKeyOnAPublicNetwork(t *testing.T) {
	t.Parallel()
	k, err := buildOwnKey('a', 1)
	require.NoError(t, err)
	cluster := clienttest.Start(t, 1)
	cluster.RecordChainID(1)
	dir := k.folder(t, foreignKey(t, 1).PublicKey(), pqFiles{ownRegistration: nil})
	at(cluster).refusesWith(t, "only a custom network allows", "keys", "import", dir)
}

func TestPQImportChecksTheRoomFirst(t *testing.T) {
	t.Parallel()
	cluster, pubkey := withPQValidator(t, func(c *clienttest.Cluster) {
		c.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/pq/room" {
				clienttest.Problem(w, http.StatusConflict, "wrong-state", "no room")
			}
			return r.URL.Path == "/v1/pq/room"
		}
	})
	before := len(cluster.Requests())
	at(cluster).refusesWith(t, "no room", "keys", "import", theOwnKey(t).folder(t, pubkey, nil))
	requireOnlyChecks(t, cluster.Requests()[before:])
}

func TestPQImportAsksTheChainForTheValidator(t *testing.T) {
	t.Parallel()
	k, other := theOwnKey(t), foreignKey(t, 1).PublicKey()
	var users atomic.Pointer[[][]byte]
	cluster, pubkey := withPQValidator(t, func(c *clienttest.Cluster) {
		c.PQUsers = func(leanxmss.Parameter) ([][]byte, error) {
			if users.Load() == nil {
				return nil, errors.New("the beacon node is down")
			}
			return *users.Load(), nil
		}
	})
	sh := at(cluster)
	registered, bare := k.folder(t, pubkey, nil), k.folder(t, pubkey, pqFiles{ownRegistration: nil})
	sh.refusesWith(t, "the beacon node is down", "keys", "import", registered, "--timeout", "3s")
	users.Store(&[][]byte{other[:]})
	sh.refusesWith(t, "the chain has this key for validator "+other.String(), "keys", "import", registered)
	users.Store(&[][]byte{other[:], pubkey[:]})
	sh.refusesWith(t, "several validators", "keys", "import", bare)
	sh.completes(t, "keys", "import", registered, "--dry-run")
	users.Store(&[][]byte{pubkey[:]})
	sh.refusesWith(t, "so it is outdated", "keys", "import",
		k.folder(t, pubkey, pqFiles{ownRegistration: nil, ownHistory: k.history(t, 0, usedLeaves())}))
	sh.completes(t, "keys", "import", bare)
	sh.refusesWith(t, "the cluster has this key for validator "+pubkey.String(),
		"keys", "import", k.folder(t, other, nil))
}

func TestPQImportKeepsTheRegisteredKey(t *testing.T) {
	t.Parallel()
	k := theOwnKey(t)
	cluster, pubkey := withPQValidator(t)
	cluster.ObserveRegistration(pubkey, k.Key)
	sh := at(cluster)
	sh.completes(t, "keys", "import", k.folder(t, pubkey, pqFiles{ownRegistration: nil, ownHistory: nil}),
		"--slashing-protection", writeFile(t, string(k.history(t, 0, usedLeaves(0, 2)))))
	second, err := buildOwnKey('b', clienttest.ChainID)
	require.NoError(t, err)
	sh.refusesWith(t, "cannot be replaced", "keys", "import", second.folder(t, pubkey, nil))

	out := t.TempDir()
	sh.completes(t, exportTo(out, pubkey)...)
	_, history := readExportedKey(t, out)
	require.Equal(t, usedLeaves(0, 3).Used, history.Used, "the cluster's proof has the first unused leaf")
}

func TestInterruptedPQImportIsRepeated(t *testing.T) {
	t.Parallel()
	k := theOwnKey(t)
	for _, step := range []string{"/v1/pq/imports", "/xmss", "/vrf", "/v1/pq/keys/"} {
		t.Run(strings.ReplaceAll(step, "/", " "), func(t *testing.T) {
			t.Parallel()
			var lost atomic.Bool
			cluster, pubkey := withPQValidator(t, func(c *clienttest.Cluster) {
				c.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
					if !strings.Contains(r.URL.Path, step) || r.URL.Query().Has("dryRun") || lost.Swap(true) {
						return false
					}
					c.Serve(node, httptest.NewRecorder(), r)
					clienttest.Problem(w, http.StatusForbidden, "forbidden", "answer of a proxy")
					return true
				}
			})
			sh, dir, out := at(cluster), k.folder(t, pubkey, nil), filepath.Join(t.TempDir(), "out")
			sh.refusesWith(t, "repeat the command", "keys", "import", dir)
			if step != "/v1/pq/keys/" {
				sh.refusesWith(t, "has no caches", exportTo(out, pubkey)...)
			}
			sh.completes(t, "keys", "import", dir)
			sh.completes(t, exportTo(out, pubkey)...)
			_, history := readExportedKey(t, out)
			require.Equal(t, usedLeaves(ownProofLeaf, ownProofLeaf).Used, history.Used)
		})
	}
}
