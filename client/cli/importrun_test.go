package cli

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// cheapKeystore has one round of PBKDF2.
func cheapKeystore(t *testing.T, key *validator.SecretKey, password string) []byte {
	t.Helper()
	iv := make([]byte, aes.BlockSize)
	message := key.Bytes()
	derived, err := pbkdf2.Key(sha256.New, password, iv, 1, 32)
	require.NoError(t, err)
	block, err := aes.NewCipher(derived[:16])
	require.NoError(t, err)
	cipher.NewCTR(block, iv).XORKeyStream(message, message)
	return fmt.Appendf(nil,
		`{"crypto":{"kdf":{"function":"pbkdf2","params":{"dklen":32,"c":1,"prf":"hmac-sha256","salt":"%x"}},
"checksum":{"function":"sha256","message":"%x"},
"cipher":{"function":"aes-128-ctr","params":{"iv":"%x"},"message":"%x"}},`+
			`"pubkey":"%s","version":4}`,
		iv, sha256.Sum256(slices.Concat(derived[16:], message)), iv, message, key.PublicKey())
}

// importSetup returns a cluster, and a folder with keystores 000.json… and their password.
func importSetup(t *testing.T, n byte) (*clienttest.Cluster, folder, []validator.PublicKey) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	dir := newFolder(t)
	var keys []validator.PublicKey
	for i := range n {
		dir.put(fmt.Sprintf("%03d.json", i), cheapKeystore(t, foreignKey(t, i), "p"))
		keys = append(keys, foreignKey(t, i).PublicKey())
	}
	dir.put("password", []byte("p"))
	return cluster, dir, keys
}

func TestImportWithoutKeysFails(t *testing.T) {
	t.Parallel()
	cluster, dir, _ := importSetup(t, 0)
	for i := range transfer.MaxSkippedRows + 1 {
		dir.put(fmt.Sprintf("deposit_data-%d.json", i), []byte("[]"))
	}
	got := at(cluster).run(t, "keys", "import", dir.path)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "no keystore")
	require.Contains(t, got.out, "2 more files skipped")
}

func TestImportWithTwoPasswords(t *testing.T) {
	t.Parallel()
	cluster, dir, _ := importSetup(t, 1)
	dir.put("copy.json", cheapKeystore(t, foreignKey(t, 0), "lost"))
	dir.put("old.json", cheapKeystore(t, foreignKey(t, 1), ""))
	report, got := at(cluster).report(t, dir.path)
	require.Equal(t, ExitFailure, got.code)
	require.Equal(t, []string{"000.json: imported", "copy.json: duplicate", "old.json: refused", "password: skipped"},
		results(report, dir.path))
	report, got = at(cluster).report(t, dir.path, "--password-file", writeFile(t, ""))
	require.Zero(t, got.code, got.err)
	require.Equal(t, []string{"000.json: known", "copy.json: duplicate", "old.json: imported", "password: skipped"},
		results(report, dir.path))

	got = shell{}.run(t, "keys", "check", filepath.Join(dir.path, "copy.json"), "--password-file", writeFile(t, "lost"))
	require.Zero(t, got.code, got.err)
}

func TestImportOfKeysThatMayRunElsewhere(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 2)
	dir.put("d.yml", fmt.Appendf(nil,
		"- {enabled: false, voting_public_key: %s}\n- {type: web3signer, voting_public_key: %s}",
		keys[0], foreignKey(t, 9).PublicKey()))
	dir.put("lock", fmt.Appendf(nil, `{"distributed_validators":[{"public_shares":["%s"]}]}`, keys[1]))
	got := at(cluster).run(t, "keys", "import", dir.path)
	require.Equal(t, ExitFailure, got.code)
	for _, want := range []string{
		"imported 1, refused 2", "1 key disabled",
		"1 key without slashing protection", transfer.ReasonShare, "remote signer",
	} {
		require.Contains(t, got.out, want)
	}
	require.Len(t, cluster.Imported(), 1)
	got = shell{}.run(t, "keys", "check", dir.path)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, transfer.ReasonShare)
}

func TestImportOfRetiredKeys(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 2)
	require.Zero(t, at(cluster).run(t, "keys", "import", dir.path).code)
	cluster.Retire(keys[0].String(), "operator", "")
	cluster.Retire(keys[1].String(), "slashed", "")
	dir.put("history", []byte(protection(t, 1<<40, keys[0])))
	report, _ := at(cluster).report(t, dir.path)
	require.Equal(t, transfer.ResultRefused, report.Keys[0].Result, "it does not return without its history")

	dir.put("history", []byte(protection(t, 100, keys...)))
	report, got := at(cluster).report(t, dir.path)
	require.Equal(t, ExitFailure, got.code)
	require.Equal(t, []string{"000.json: imported", "001.json: retired"}, results(report, dir.path)[:2])
	require.Contains(t, at(cluster).run(t, "keys", "list", "--state", "resting").out, keys[0].String())
}

func TestRetriedFirstImportSaysImported(t *testing.T) {
	t.Parallel()
	cluster, dir, _ := importSetup(t, 1)
	var lost atomic.Bool
	cluster.Intercept = func(node int, _ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/import" || lost.Swap(true) {
			return false
		}
		cluster.Serve(node, httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	for _, want := range []string{"000.json: imported", "000.json: known"} {
		report, got := at(cluster).report(t, dir.path)
		require.Zero(t, got.code, got.err)
		require.Equal(t, want, results(report, dir.path)[0])
	}
}

// The fake cluster has no chain, so the answer is made up.
func TestImportShowsMissingDeposits(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 2)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys/import" {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w,
			`{"keys":[{"pubkey":"%s","result":"imported"},{"pubkey":"%s","result":"imported","noDeposit":true}]}`,
			keys[0], keys[1])
		return true
	}
	got := at(cluster).run(t, "keys", "import", dir.path)
	require.Zero(t, got.code, got.err)
	require.Regexp(t, `001.json +no deposit found`, got.out)
	require.Contains(t, got.out, "1 key without a deposit")
}

func TestUnusableHistoryStopsTheImport(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 1)
	good := protection(t, 100, keys...)
	dir.put("good", []byte(good))
	for want, text := range map[string]string{
		"other-chain":    strings.Replace(good, "0x00", "0x11", 1),
		"unexpected end": good[:len(good)/2],
	} {
		for _, content := range []string{
			text, `{"comment":"",` + text[1:],
			fmt.Sprintf(`{"data":[{"status":"deleted"}],"slashing_protection":%q}`, text),
		} {
			dir.put("history", []byte(content))
			for _, flag := range []string{"--dry-run", "--quiet", "--slashing-protection=" + writeFile(t, text)} {
				got := at(cluster).run(t, "keys", "import", dir.path, flag)
				require.Equal(t, ExitFailure, got.code)
				require.Contains(t, got.err, want)
				require.Empty(t, cluster.Imported())
			}
		}
	}
}

func TestHistoryFromTheFutureFailsEveryImport(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 1)
	dir.put("a", []byte(protection(t, 100, keys...)))
	dir.put("b", []byte(protection(t, 1<<40, keys...)))
	for _, flag := range []string{"--dry-run", "--quiet", "--verbose"} {
		if flag == "--verbose" { // now with a known key
			require.Empty(t, cluster.Imported())
			cluster.ImportKeys(foreignKey(t, 0))
		}
		got := at(cluster).run(t, "keys", "import", dir.path, flag)
		require.Equal(t, ExitFailure, got.code)
		require.Contains(t, got.out, "correct the clock")
		require.NotContains(t, got.out, "until you run")
	}
}

func TestImportIntoServersWithoutSlashingProtection(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 1)
	dir.put("history", []byte(protection(t, 100, keys...)))
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return r.URL.Path == "/v1/keys/import-history" &&
			refuse(http.StatusConflict, "no-watermarks", "no chain")(node, w, r)
	}
	require.Equal(t, ExitFailure, at(cluster).run(t, "keys", "import", dir.path,
		"--slashing-protection", filepath.Join(dir.path, "history")).code)
	require.Empty(t, cluster.Imported())
	got := at(cluster).run(t, "keys", "import", dir.path)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "slashing protection not imported")
}

func TestRepeatedImportAddsLostHistory(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 1)
	dir.put("history", []byte(protection(t, 100, keys...)))
	var afterKeys atomic.Bool
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return afterKeys.Swap(r.URL.Path == "/v1/keys/import") &&
			refuse(http.StatusForbidden, "forbidden", "revoked")(node, w, r)
	}
	report, got := at(cluster).report(t, dir.path)
	require.Contains(t, got.err, "do not run keys confirm-stopped")
	require.True(t, report.Keys[0].HistoryFailed)
	report, got = at(cluster).report(t, dir.path)
	require.Zero(t, got.code, got.err)
	require.Equal(t, []wire.ImportedHistory{{Pubkey: keys[0].String(), Result: wire.HistoryResultImported}},
		report.SlashingProtection[0].Keys)
}

func TestSignalEndsImportAfterAWholeBatch(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, transfer.KeystoresPerBatch+5)
	dir.put("history", []byte(protection(t, 100, keys...)))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/keys/import" {
			interrupt()
		}
		return false
	}
	sh := at(cluster)
	a := &kit.App{
		Now: time.Now, Terminal: func(io.Writer) bool { return false }, LookupEnv: func(name string) (string, bool) {
			return sh.env[name], sh.env[name] != ""
		},
	}
	root := newRootCommand(a)
	var out strings.Builder
	root.SetArgs([]string{"keys", "import", dir.path, "-o", "json"})
	root.SetOut(&out)
	root.SetErr(io.Discard)
	require.NotZero(t, Run(ctx, root))
	var report transfer.ImportReport
	require.NoError(t, json.Unmarshal([]byte(out.String()), &report))
	require.Equal(t, map[string]int{"imported": transfer.KeystoresPerBatch, "not known": 5, "skipped": 2},
		report.Counts)
	require.Len(t, report.SlashingProtection[0].Keys, transfer.KeystoresPerBatch)

	// Decrypting this keystore again would fail.
	dir.put("000.json", []byte(strings.Replace(string(cheapKeystore(t, foreignKey(t, 0), "p")), `"c":1`, `"c":0`, 1)))
	report, got := sh.report(t, dir.path)
	require.Zero(t, got.code, got.err)
	require.Equal(t, map[string]int{"known": transfer.KeystoresPerBatch, "imported": 5, "skipped": 2}, report.Counts)
}

func TestExportedKeysReturnWithTheirHistory(t *testing.T) {
	t.Parallel()
	for _, layout := range keystore.Layouts() {
		cluster, key := withFreeKey(t)
		out := t.TempDir()
		require.Zero(t, at(cluster).run(t, "keys", "export", key, "--out", out,
			"--layout", string(layout), "--yes").code)
		got := at(cluster).run(t, "keys", "import", out)
		require.Zero(t, got.code, got.out)
		require.Contains(t, got.out, "total: imported 1")
		require.Contains(t, got.out, "slashing protection of 1 key imported")
	}
}
