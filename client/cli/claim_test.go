package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
)

// posts returns the number of requests for keys.
func posts(cluster *clienttest.Cluster) (n int) {
	for _, r := range cluster.Requests() {
		if r.Method == http.MethodPost {
			n++
		}
	}
	return n
}

// Keys that the pod lost are reported before new ones are paid for.
func TestAllocateIntoAFolderWithLostKeys(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	dir := t.TempDir()
	require.Zero(t, sh.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "1")...).code)
	require.Zero(t, sh.run(t, "release", "--pod", "a").code)
	before := files(t, dir)
	asked := posts(cluster)
	requireRefused := func(args []string) {
		t.Helper()
		got := sh.run(t, append(args, "--timeout", "1m")...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Contains(t, got.err, "must NOT sign any more")
		require.Contains(t, got.err, "stop the validator that uses this folder, move the folder away")
		require.Contains(t, got.err, cluster.Key(0).PublicKey().String())
		require.Equal(t, before, files(t, dir))
	}
	requireRefused(allocateArgs(dir, "a", "1", "teku"))
	requireRefused(allocateArgs(dir, "a", "1", "teku", "--pod-uid", "2"))
	require.Equal(t, asked, posts(cluster), "no keys were requested, or paid for")

	// The pod has other keys now.
	giveKeys(t, cluster, "b", 1)
	require.Zero(t, sh.run(t, allocateArgs(t.TempDir(), "a", "1", "teku", "--pod-uid", "1")...).code)
	requireRefused(allocateArgs(dir, "a", "2", "teku"))
	require.Equal(t, asked+2, posts(cluster))
}

func TestKeysLostDuringRequest(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	dir := t.TempDir()
	require.Zero(t, sh.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "1")...).code)
	var once atomic.Bool
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPost && once.CompareAndSwap(false, true) {
			require.Zero(t, sh.run(t, "release", "--pod", "a").code)
			giveKeys(t, cluster, "b", 1)
		}
		return false
	}
	got := sh.run(t, allocateArgs(dir, "a", "1", "teku")...)
	require.Equal(t, ExitFailure, got.code, got.err)
	require.Regexp(t,
		`^keysteward: folder is occupied by other keys: \S+ contains 0x[0-9a-f]{96}: another `+
			`pod may hold the keys in \S+, so they must NOT sign any more[^\n]+\n$`, got.err)
}

// The next pod of a StatefulSet gets the volume of the one before, whose keys are in quarantine,
// and waits for them.
func TestReplacedPodWaitsForTheKeysInItsFolder(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.RestOnRelease = true
	sh := at(cluster)
	dir := t.TempDir()
	require.Zero(t, sh.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "1")...).code)
	require.Zero(t, sh.run(t, "release", "--pod", "a", "--pod-uid", "1").code)
	asked := posts(cluster)
	ctx, cancel := context.WithCancel(t.Context())
	cluster.Intercept = func(int, http.ResponseWriter, *http.Request) bool {
		if posts(cluster) > asked+1 { // the first was answered
			cancel()
		}
		return false
	}
	patient := sh
	patient.ctx = ctx
	got := patient.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "2")...)
	require.Equal(t, ExitPending, got.code, got.err)
	require.Contains(t, got.err, "(other-uid)")
	// The pod gets its own quarantined keys back.
	got = sh.run(t, allocateArgs(dir, "a", "1", "teku", "--pod-uid", "1")...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "is up to date")
}

func TestRejectedAllocationRemovesClaim(t *testing.T) {
	t.Parallel()
	for status, problem := range map[int]string{
		400: "invalid-field", 401: "unauthenticated", 403: "forbidden", 404: "not-found", 422: "too-many-keys",
	} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			cluster := clienttest.Start(t, 1)
			cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
				return r.Method == method && refuse(status, problem, "no")(node, w, r)
			}
			parent := t.TempDir()
			ours := t.TempDir()
			got := at(cluster).run(t, allocateArgs(filepath.Join(parent, "made", "keys"), "a", "1", "teku")...)
			require.Equal(t, ExitFailure, got.code, got.err)
			require.NoDirExists(t, filepath.Join(parent, "made"))

			// A claim that an earlier run wrote is kept.
			name := filepath.Join(ours, keystore.PodUIDFile)
			require.NoError(t, os.WriteFile(name, []byte("1\ndefault/a\n"), 0o600))
			for _, more := range [][]string{nil, {"--pod-uid", "2"}} {
				got = at(cluster).run(t, allocateArgs(ours, "a", "1", "teku", more...)...)
				require.Equal(t, ExitFailure, got.code, got.err)
				require.Equal(t, map[string]string{
					"/" + keystore.PodUIDFile: "1\n",
					"/" + keyfolder.ClaimFile: "1\ndefault/a\n",
				}, files(t, ours))
			}
		}
	}
}

// The UID must be kept if an earlier attempt may have succeeded.
func TestRejectionAfterUncertainAttemptKeepsUID(t *testing.T) {
	t.Parallel()
	t.Run("an answer was lost", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 2)
		cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
			if r.Method != http.MethodPost {
				return false
			}
			if node == 0 {
				panic(http.ErrAbortHandler)
			}
			return refuse(http.StatusForbidden, "forbidden", "no")(node, w, r)
		}
		dir := t.TempDir()
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Len(t, files(t, dir), 2, "the UID")
	})
	t.Run("keys were pending", func(t *testing.T) {
		t.Parallel()
		cluster := clienttest.Start(t, 1)
		cluster.PendingFor = -1
		var n atomic.Int32
		cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPost && n.Add(1) > 1 &&
				refuse(http.StatusForbidden, "forbidden", "no")(node, w, r)
		}
		dir := t.TempDir()
		got := at(cluster).run(t, allocateArgs(dir, "a", "1", "teku")...)
		require.Equal(t, ExitFailure, got.code, got.err)
		require.Len(t, files(t, dir), 2, "the UID")
	})
}

func TestUndoKeepsClaimOfOtherRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	mine, err := keyfolder.Claim(dir, "default", "a", "1")
	require.NoError(t, err)
	_, err = keyfolder.Claim(dir, "default", "a", "2")
	require.NoError(t, err)
	mine.Undo()
	require.Equal(t, "2\ndefault/a\n", files(t, dir)["/"+keyfolder.ClaimFile])
}

func TestExistingKeystoresKeepKDFAndPassword(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	dir := t.TempDir()
	password := writeFile(t, "first\n")
	base := allocateArgs(dir, "a", "1", "teku", "--pod-uid", "u", "--password-file", password)
	require.Zero(t, sh.run(t, base...).code)
	tests := []struct {
		args     []string
		wantText string
	}{
		{nil, ""},
		{[]string{"--kdf", "pbkdf2"}, ""},
		{[]string{"--kdf", "scrypt"}, "keep their key derivation;"},
		{[]string{"--password-file", writeFile(t, "second")}, "keep their password;"},
		{
			[]string{"--kdf", "scrypt", "--password-file", writeFile(t, "second")},
			"keep their key derivation and password;",
		},
	}
	for _, test := range tests {
		got := sh.run(t, append(base[:len(base):len(base)], test.args...)...)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.out, "is up to date")
		if test.wantText == "" {
			require.Empty(t, got.err)
			continue
		}
		require.Regexp(t, `^existing keystores in \S+ `+test.wantText+
			`[^\n]*move the folder away, and repeat the command with --pod-uid u\n$`,
			got.err)
	}
}

// Later runs also detect a server with an outdated state, or another cluster at the same address.
func TestAllocateRejectsAnOlderFence(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	fence := int64(9)
	cluster.Tamper = func(outer *wire.Allocation, inner *wire.AllocationSecrets) {
		outer.Fence = fence
		inner.Fence = fence
	}
	sh := at(cluster)
	dir := t.TempDir()
	args := allocateArgs(dir, "a", "1", "teku")
	require.Zero(t, sh.run(t, args...).code)
	before := files(t, dir)
	fence = 8
	got := sh.run(t, args...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "fencing token 8, but an earlier answer had 9")
	require.Equal(t, before, files(t, dir))
	fence = 10
	require.Zero(t, sh.run(t, args...).code)
	fence = 9
	require.Equal(t, ExitFailure, sh.run(t, args...).code)

	other := clienttest.Start(t, 1)
	other.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/cluster" {
			require.NoError(t, json.NewEncoder(w).Encode(wire.Cluster{ClusterID: "another"}))
		}
		return r.URL.Path == "/v1/cluster"
	}
	got = at(other).run(t, args...)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, `from cluster "another", but earlier answers were from "b3f0c1de-test"`)
	require.Zero(t, posts(other), "no keys were requested, or paid for")
}
