package cli

import (
	"context"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// files returns the content of every file below a folder.
func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(name) //nolint:gosec // a folder of this test
		found[strings.TrimPrefix(name, dir)] = string(content)
		return err
	}))
	return found
}

func allocateArgs(dir, pod, keys, layout string, more ...string) []string {
	return append([]string{"allocate", "--pod", pod, "--keys", keys, "--out", dir, "--layout", layout}, more...)
}

func TestAllocateWritesKeystoresInEveryLayout(t *testing.T) {
	t.Parallel()
	for _, layout := range keyfolder.LayoutNames() {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			// each costs a tenth of a second, and many times that under the race detector
			n := uint64(1)
			if layout == string(keystore.Prysm) {
				n = 2
			}
			keys := format.Plural(int(n), "key")
			cluster := clienttest.Start(t, 3)
			cluster.Lead(2)
			cluster.PendingFor = 2
			dir := filepath.Join(t.TempDir(), "made", "keys")
			sh := at(cluster)
			got := sh.run(t, allocateArgs(dir, "a", strconv.FormatUint(n, 10), layout)...)
			require.Zero(t, got.code, got.err)
			require.Equal(t, fmt.Sprintf("pod default/a holds %s, fence 1; %s written to %s for %s\n",
				keys, format.Plural(int(n), "keystore"), dir, layout), got.out)
			require.Contains(t, got.err, " included but not finalized (depositing)\n")
			require.Contains(t, got.err, fmt.Sprintf("keys ready: %d of %d\n", n-1, n))
			require.Contains(t, got.err, fmt.Sprintf("keystores encrypted: %d of %d\n", n, n))
			requireKeys(t, cluster, dir, n)

			before := files(t, dir)
			got = sh.run(t, allocateArgs(dir, "a", strconv.FormatUint(n, 10), layout)...)
			require.Zero(t, got.code, got.err)
			require.Equal(t, fmt.Sprintf("pod default/a holds %s, fence 1; %s is up to date\n", keys, dir), got.out)
			require.Equal(t, before, files(t, dir))
		})
	}
}

// requireKeys decrypts the keystores.
func requireKeys(t *testing.T, cluster *clienttest.Cluster, dir string, n uint64) {
	t.Helper()
	entries, err := keystore.Read(t.Context(), dir)
	require.NoError(t, err)
	require.Len(t, entries, int(n))
	held := map[string]bool{}
	for _, entry := range entries {
		held[entry.PublicKey.String()] = true
		require.Equal(t, entry.PublicKey, entry.Secret.PublicKey())
	}
	for i := range n {
		require.True(t, held[cluster.Key(i).PublicKey().String()])
	}
}

func TestAllocateMoreAndFewer(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := t.TempDir()
	sh := at(cluster)
	require.Zero(t, sh.run(t, allocateArgs(dir, "a", "2", "teku")...).code)
	before := files(t, dir)

	got := sh.run(t, allocateArgs(dir, "a", "1", "teku")...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out,
		"holds 2 keys, fence 1 (1 requested, but a pod always gets all the keys that it holds)")
	require.Equal(t, before, files(t, dir))

	got = sh.run(t, allocateArgs(dir, "a", "3", "teku")...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "holds 3 keys, fence 2; 1 keystore written to "+dir+" for teku, 2 kept\n")
	require.Len(t, files(t, dir), 3*2+3)
}

func TestAllocateKeepsItsUID(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 1)
		cluster.PendingFor = -1
		dir := t.TempDir()
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku", "--timeout", "1s")...)
		require.Equal(t, ExitPending, got.code, got.err)
		require.Contains(t, got.err, "1 of 1 key pending")
		raw, err := os.ReadFile(filepath.Join(dir, keystore.PodUIDFile))
		require.NoError(t, err)
		minted := strings.TrimSuffix(string(raw), "\n")
		require.Regexp(t, `^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`, minted)

		cluster.PendingFor = 0
		require.Zero(t, at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...).code)
		require.Equal(t, minted, cluster.Allocation("default", "a").PodUID)
		info, err := os.Stat(filepath.Join(dir, keystore.PodUIDFile))
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o600), info.Mode().Perm())
	})
}

func TestAllocateWithPasswordAndUID(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := t.TempDir()
	password := writeFile(t, "correct horse\n")
	got := at(cluster).run(t, allocateArgs(dir, "a", "1", "lighthouse", "--quiet", "--password-file", password,
		"--pod-uid", "U.1", "--kem", "x25519")...)
	require.Zero(t, got.code, got.err)
	found := files(t, dir)
	key := cluster.Key(0).PublicKey().String()
	require.Equal(t, "correct horse", found["/secrets/"+key])
	require.Contains(t, found["/validators/"+key+"/voting-keystore.json"], `"pbkdf2"`)
	require.Empty(t, got.out+got.err, "--quiet")
	require.Equal(t, "U.1", cluster.Allocation("default", "a").PodUID)
}

// Everything possible is checked before the first request.
func TestAllocateValidatesBeforeItRequests(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	occupied := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(occupied, "keystore.json"), []byte("{}"), 0o600))
	belowFile := filepath.Join(writeFile(t, ""), "keys")
	fresh := filepath.Join(t.TempDir(), "fresh")
	tests := []struct {
		name     string
		args     []string
		code     int
		wantText string
	}{
		{"no pod", []string{"allocate"}, ExitUsage, "--pod is required"},
		{"no keys", []string{"allocate", "--pod", "a"}, ExitUsage, "--keys is required"},
		{"no layout", []string{
			"allocate", "--pod", "a", "--keys", "1", "--out", fresh,
		}, ExitUsage, "--layout is required"},
		{"zero keys", allocateArgs(fresh, "a", "0", "teku"), ExitUsage, "must be at least 1"},
		{"negative keys", allocateArgs(fresh, "a", "-1", "teku"), ExitUsage, "must be at least 1"},
		{"2^63 keys", allocateArgs(fresh, "a", "9223372036854775808", "teku"), ExitUsage, "out of range"},
		{"layout", allocateArgs(fresh, "a", "1", "geth"), ExitUsage, "choose one of lighthouse"},
		{"KDF", allocateArgs(fresh, "a", "1", "teku", "--kdf", "argon"), ExitUsage, "choose one of pbkdf2"},
		{"KEM", allocateArgs(fresh, "a", "1", "teku", "--kem", "rsa"), ExitUsage, "choose one of mlkem768x25519"},
		{"pod name", allocateArgs(fresh, "A_b", "1", "teku"), ExitUsage, "pod name"},
		{"namespace", allocateArgs(fresh, "a", "1", "teku", "--namespace", "a.b"), ExitUsage, "namespace"},
		{"UID", allocateArgs(fresh, "a", "1", "teku", "--pod-uid", "a/b"), ExitUsage, "pod UID"},
		{"password file", allocateArgs(fresh, "a", "1", "teku",
			"--password-file", fresh), ExitFailure, "--password-file"},
		{"empty password", allocateArgs(fresh, "a", "1", "teku",
			"--password-file", writeFile(t, "\n")), ExitFailure, "the password is empty"},
		{"occupied", allocateArgs(occupied, "a", "1", "teku"), ExitFailure, "occupied"},
		{"below a file", allocateArgs(belowFile, "a", "1", "teku"), ExitFailure, "not a directory"},
	}
	for _, test := range tests {
		got := sh.run(t, test.args...)
		require.Equal(t, test.code, got.code, "%s: %s", test.name, got.err)
		require.Contains(t, got.err, test.wantText, test.name)
	}
	require.Empty(t, cluster.Requests(), "nothing was sent")
	require.NoDirExists(t, fresh)
	require.Len(t, files(t, occupied), 1)
}

func TestAllocateRejectsFolderOfOtherPod(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 1)
		sh := at(cluster)
		dir := t.TempDir()
		require.Zero(t, sh.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "1")...).code)
		before := files(t, dir)
		asked := len(cluster.Requests())

		got := sh.run(t, allocateArgs(dir, "b", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "belongs to pod default/a, not to default/b")
		got = sh.run(t, allocateArgs(dir, "a", "1", "nimbus")...)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "layout of teku, not nimbus")
		require.Len(t, cluster.Requests(), asked, "nothing was sent")
		require.Equal(t, before, files(t, dir))

		// Another UID under the same name gets nothing while the first one holds keys.
		got = sh.run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--timeout", "1s")...)
		require.Equal(t, ExitPending, got.code, got.err)
		require.Contains(t, got.err, "(other-uid)")
	})
}

func TestReplacedPodUsesItsVolume(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Tamper = func(outer *wire.Allocation, _ *wire.AllocationSecrets) { outer.PodUID = "2" }
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, keystore.PodUIDFile), []byte("1\ndefault/a\n"), 0o600))
	got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "2")...)
	require.Zero(t, got.code, got.err)
	require.Equal(t, "2\ndefault/a\nb3f0c1de-test 1\n", files(t, dir)["/"+keyfolder.ClaimFile])
	require.Equal(t, "2\n", files(t, dir)["/"+keystore.PodUIDFile])
}

func TestClaimOfReleasedVersionStays(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const released = "1\ndefault/a\ncluster 7\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, keystore.PodUIDFile), []byte(released), 0o600))
	for range 2 {
		folder, err := keyfolder.Claim(dir, "default", "a", "")
		require.NoError(t, err)
		require.Equal(t, []any{"1", "cluster", int64(7)}, []any{folder.PodUID, folder.Cluster, folder.Fence})
		require.Equal(t, map[string]string{"/" + keystore.PodUIDFile: "1\n", "/" + keyfolder.ClaimFile: released},
			files(t, dir))
		require.NoError(t, os.Remove(filepath.Join(dir, keystore.PodUIDFile)),
			"as after a run that was killed before it wrote the copy")
	}
}

func TestAllocateRejectsADamagedClaim(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	for _, content := range []string{"", "\n", "uid\n", "../x\ndefault/a\n"} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, keystore.PodUIDFile), []byte(content), 0o600))
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "is damaged")
	}
	require.Empty(t, cluster.Requests())
}

func TestConcurrentClaimsUseOneUID(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	uids := make(chan string, 8)
	for range cap(uids) {
		go func() {
			folder, err := keyfolder.Claim(dir, "default", "a", "")
			if err != nil {
				folder = &keyfolder.Claimed{PodUID: err.Error()}
			}
			uids <- folder.PodUID
		}()
	}
	first := <-uids
	for range cap(uids) - 1 {
		require.Equal(t, first, <-uids)
	}
	require.Len(t, files(t, dir), 2, "no temporary file is left")
}

func TestAllocateErrors(t *testing.T) {
	t.Parallel()
	t.Run("forbidden", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = refuse(http.StatusForbidden, "forbidden", "the role viewer may not")
		dir := t.TempDir()
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "the role viewer may not")
		require.Empty(t, files(t, dir), "nothing was requested")
	})
	t.Run("untrustworthy answer", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cluster.Tamper = func(_ *wire.Allocation, inner *wire.AllocationSecrets) { inner.Fence++ }
		dir := t.TempDir()
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.err, "cannot be trusted")
		require.Len(t, files(t, dir), 2, "only the UID")
	})
	t.Run("no server", func(t *testing.T) {
		t.Parallel()
		porttest.InVirtualTime(t, func(t *testing.T) {
			sh := shell{env: map[string]string{"KEYSTEWARD_SERVER": closedPort(t)}}
			got := sh.run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--timeout", "1s")...)
			require.Equal(t, ExitUnknown, got.code)
			require.Contains(t, got.err, "; trying again")
		})
	})
	t.Run("outcome unknown", func(t *testing.T) {
		t.Parallel()
		porttest.InVirtualTime(t, func(t *testing.T) {
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
				return r.Method == http.MethodPost && refuse(503, "outcome-unknown", "the leader was lost")(node, w, r)
			}
			got := at(cluster).run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--timeout", "1s")...)
			require.Equal(t, ExitUnknown, got.code)
			require.Contains(t, got.err, "repeating the request is safe")
		})
	})
	t.Run("interrupted", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cluster.PendingFor = -1
		ctx, cancel := context.WithCancel(t.Context())
		cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
			if len(cluster.Requests()) > 2 {
				cancel()
			}
			return false
		}
		sh := at(cluster)
		sh.ctx = ctx
		dir := t.TempDir()
		got := sh.run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitPending, got.code, got.err)
		require.Len(t, files(t, dir), 2, "only the UID")
	})
	t.Run("folder becomes unusable", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		parent := t.TempDir()
		dir := filepath.Join(parent, "keys")
		cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPost { // between the checks and the writing
				_ = os.RemoveAll(dir)
				_ = os.WriteFile(dir, []byte("a file"), 0o600)
			}
			return false
		}
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Contains(t, got.err, "not a directory")
		require.Equal(t, map[string]string{"/keys": "a file"}, files(t, parent))
	})
}

func TestAllocatePrintsNoSecret(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	sh.terminal = true
	got := sh.run(t, allocateArgs(t.TempDir(), "a", "1", "prysm", "--verbose")...)
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.err+got.out, clienttest.Token)
}

// A projected token of Kubernetes names the pod.
func TestAllocateForPodInToken(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		r.Header.Set("Authorization", "Bearer "+clienttest.Token) // from Kubernetes
		return false
	}
	file := filepath.Join(t.TempDir(), "token")
	claims := `{"kubernetes.io":{"namespace":"staging",` +
		`"pod":{"name":"web-0","uid":"11111111-2222-4333-8444-555555555555"}}}`
	require.NoError(t, os.WriteFile(file,
		[]byte("eyJ9."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".c2ln"), 0o600))
	args := []string{"allocate", "--keys", "1", "--layout", "teku", "--token-file", file}
	got := at(cluster).run(t, append(args, "--out", t.TempDir())...)
	require.Contains(t, got.out+got.err, "staging/web-0")
	got = at(cluster).run(t, append(args, "--out", t.TempDir(), "--namespace", "other")...)
	require.Contains(t, got.out+got.err, "other/web-0")
	got = at(cluster).run(t, append(args, "--out", t.TempDir(), "--pod", "mine")...)
	require.Contains(t, got.out+got.err, "default/mine")
}

func TestAllocateWritesKeystoresThatLoadAtOnce(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	dir := t.TempDir()
	for range 2 {
		got := sh.run(t, allocateArgs(dir, "a", "1", "teku", "--kdf", "fast")...)
		require.Zero(t, got.code, got.err)
		require.NotContains(t, got.err, "keep their")
	}
	found := files(t, dir)
	key := cluster.Key(0).PublicKey().String()
	require.Contains(t, found["/"+key+".json"], `"c": 2,`)
	require.Regexp(t, "^[0-9a-f]{64}$", found["/"+key+".txt"])
	require.Zero(t, sh.run(t, "keys", "check", dir).code)
}

func TestChosenPasswordNeverGetsTheFastKDF(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	dir := filepath.Join(t.TempDir(), "keys")
	password := writeFile(t, "chosen")
	allocate := func(flags ...string) []string { return allocateArgs(dir, "a", "1", "teku", flags...) }
	export := []string{"keys", "export", cluster.Key(0).PublicKey().String(), "--out", dir, "--layout", "teku", "--yes"}
	for _, test := range []struct {
		args            []string
		variable, value string
		wantText        string
	}{
		{args: allocate("--kdf", "fast", "--password-file", password), wantText: "remove --password-file"},
		{allocate("--kdf", "fast"), "KEYSTEWARD_PASSWORD_FILE", password, "remove KEYSTEWARD_PASSWORD_FILE"},
		{allocate("--password-file", password), "KEYSTEWARD_KDF", "fast", "remove --password-file"},
		{export, "KEYSTEWARD_KDF", "fast", "only for the keystores of pods"},
	} {
		sh := at(cluster)
		if test.variable != "" {
			sh.env[test.variable] = test.value
		}
		got := sh.run(t, test.args...)
		require.Equal(t, ExitUsage, got.code, got.err)
		require.Contains(t, got.err, test.wantText)
		require.NoDirExists(t, dir)
	}
}

func TestAllocateNamesSettingsThatThePoolNoLongerHas(t *testing.T) {
	t.Parallel()
	for _, layout := range []string{"lighthouse", "nimbus", "teku", "prysm", "lodestar"} {
		for _, flag := range []string{"--remote-signer=false", "--remote-signer"} {
			t.Run(layout+flag, func(t *testing.T) {
				t.Parallel()
				cluster, sh := withPool(t)
				paidKeys(t, cluster, 1)
				dir := t.TempDir()
				warnings := func() string {
					got := sh.run(t, allocateArgs(dir, "a", "1", layout, "--pool=acme", "--quiet", flag)...)
					require.Zero(t, got.code, got.err)
					return got.err
				}
				require.Empty(t, warnings())
				sh.prints(t, applyPool(t, "gasLimit: 45000000", ""))
				require.Regexp(t,
					`^warning: pool acme has no gasLimit, but the client's files still have 45000000: .*\n$`,
					warnings())
				require.Equal(t, layout == "nimbus", strings.Contains(warnings(), "set gasLimit in the pool"))
				sh.prints(t, applyPool(t, `feeRecipient: "`+fees+`"`, ""))
				require.Regexp(t,
					`^warning: pool acme has no feeRecipient, but the client's files still have `+fees+`: .*\n$`,
					warnings())
			})
		}
	}
}

func TestAllocateWarnsUntilTheKeptSettingIsRemoved(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	paidKeys(t, cluster, 1)
	sh.prints(t, applyPool(t, "gasLimit: 45000000", ""))
	dir := t.TempDir()
	args := allocateArgs(dir, "a", "1", "lodestar", "--pool=acme", "--quiet")
	require.Empty(t, sh.run(t, args...).err)
	path := filepath.Join(dir, "proposer.yaml")
	require.NoError(t, os.WriteFile(path, []byte("\ufeffdefaultGasLimit: 50000000 # mine\r\n"), 0o600))
	for range 2 {
		require.Contains(t, sh.run(t, args...).err,
			"have 50000000: unless this is intended, remove defaultGasLimit in "+path)
	}
	require.NoError(t, os.WriteFile(path, []byte("defaultGasLimit:\n"), 0o600))
	require.Empty(t, sh.run(t, args...).err)
}

const sqliteHeader = "SQLite format 3\x00"

// clientFiles has what each client adds to its folder: always, with keystores, and when the proxy
// has imported a key. Nimbus's remote keystore is from a run, and the others are modeled on the
// clients' sources. DIGITS is a public key without 0x.
var clientFiles = map[string]struct{ always, keystores, remote map[string]string }{
	"lighthouse": {
		always: map[string]string{
			"validators/slashing_protection.sqlite": sqliteHeader,
			"validators/api-token.txt":              "token",
			"validators/logs/validator.log":         "INFO voting_pubkey: 0xDIGITS",
			"validators/validator_key_cache.json": `{"crypto":{"kdf":{},"checksum":{},` +
				`"cipher":{"message":""}},"uuids":[]}`,
		},
		keystores: map[string]string{"validators/0xDIGITS/voting-keystore.json.lock": ""},
		remote: map[string]string{
			"validators/validator_definitions.yml": "---\n- enabled: true\n  voting_public_key: 0xDIGITS\n" +
				"  description: Added by remotekey API\n  type: web3signer\n  url: http://127.0.0.1:9000\n",
		},
	},
	"nimbus": {
		always: map[string]string{
			"validators/slashing_protection.sqlite3":          sqliteHeader,
			"validators/slashing_protection.sqlite3-wal":      "",
			"validators/0xDIGITS/suggested_fee_recipient.hex": fees,
			"validators/0xDIGITS/suggested_gas_limit.json":    "50000000",
		},
		remote: map[string]string{"validators/0xDIGITS/remote_keystore.json": `{"version":2,"pubkey":"0xDIGITS",` +
			`"remotes":[{"url":"http://127.0.0.1:9000","id":0,"pubkey":"DIGITS"}],"threshold":0,"type":"web3signer"}`},
	},
	"lodestar": {
		always: map[string]string{
			"validator-db/LOCK":        "",
			"proposerConfigs/0xDIGITS": `{"feeRecipient":"` + fees + `"}`,
		},
		keystores: map[string]string{"keystores/0xDIGITS/voting-keystore.json.lock": ""},
		remote: map[string]string{
			"remoteKeys/0xDIGITS": `{"pubkey":"0xDIGITS","url":"http://127.0.0.1:9000","readonly":false}`,
		},
	},
	"teku": {
		keystores: map[string]string{"0xDIGITS.json.lock": "1"},
		remote: map[string]string{
			"validator/slashprotection/DIGITS.yml":           "---\nlastSignedBlockSlot: 1\n",
			"validator/key-manager/remote/DIGITS.json":       `{"pubkey":"0xDIGITS","url":"http://127.0.0.1:9000"}`,
			"validator/key-manager/api-proposer-config.json": `{"0xDIGITS":{"fee_recipient":"` + fees + `"}}`,
		},
	},
	"prysm": {always: map[string]string{"wallet/auth-token": "token", "wallet/direct/validator.db": "\x00\x00"}},
}

func TestAllocateWorksWhereTheClientHasRun(t *testing.T) {
	t.Parallel()
	for layout, left := range clientFiles {
		for flag, own := range map[string]map[string]string{
			"--remote-signer=false": left.keystores,
			"--remote-signer":       left.remote,
		} {
			t.Run(layout+flag, func(t *testing.T) {
				t.Parallel()
				cluster := clienttest.Start(t, 1)
				dir := t.TempDir()
				got := at(cluster).run(t, allocateArgs(dir, "a", "1", layout, flag)...)
				require.Zero(t, got.code, got.err)
				fill := strings.NewReplacer("DIGITS", cluster.Key(0).PublicKey().String()[2:]).Replace
				var paths []string
				for _, group := range []map[string]string{left.always, own} {
					for name, text := range group {
						path := filepath.Join(dir, fill(name))
						require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
						require.NoError(t, os.WriteFile(path, []byte(fill(text)), 0o600))
						paths = append(paths, path)
					}
				}
				got = at(cluster).run(t, allocateArgs(dir, "a", "2", layout, flag)...)
				require.Zero(t, got.code, got.err)
				for _, path := range paths {
					require.FileExists(t, path)
				}
			})
		}
	}
}

func TestAllocateIsUpToDateOnlyIfItChangedNothing(t *testing.T) {
	t.Parallel()
	for _, layout := range []string{"lighthouse", "nimbus", "lodestar"} {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			cluster, sh := withPool(t)
			key := paidKeys(t, cluster, 1)[0]
			dir := t.TempDir()
			allocate := func() string { return sh.run(t, allocateArgs(dir, "a", "1", layout, "--pool=acme")...).out }
			require.Contains(t, allocate(), "1 keystore written")
			sh.prints(t, applyPool(t, fees, owner))
			require.Contains(t, allocate(), "the pool's fee recipient and gas limit written")
			require.NoError(t, os.Chmod(filepath.Join(dir, "secrets", key), 0o660))
			require.Contains(t, allocate(), "files repaired")
			require.Contains(t, allocate(), "is up to date")
		})
	}
}

func TestPoolShortExitCode(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPost &&
			refuse(http.StatusConflict, "pool-short", "pod default/p lacks 2 keys, the pool has 1")(node, w, r)
	}
	dir := t.TempDir()
	got := at(cluster).run(t, allocateArgs(dir, "p", "2", "teku")...)
	require.Equal(t, ExitPoolShort, got.code, got.err)
	require.Contains(t, got.err, "lacks 2 keys, the pool has 1")
	require.Empty(t, got.out)
	require.Empty(t, files(t, dir), "nothing was assigned")
}
