package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// protection returns a slashing protection file for the fake cluster's chain.
func protection(t *testing.T, epoch uint64, keys ...validator.PublicKey) string {
	t.Helper()
	f := &signinghistory.File{}
	for _, key := range keys {
		f.Keys = append(f.Keys, signinghistory.Key{
			PublicKey: key, Block: &signinghistory.Block{Slot: 32 * epoch},
			Attestation: &signinghistory.Attestation{Source: epoch - 1, Target: epoch},
		})
	}
	data, err := f.Encode()
	require.NoError(t, err)
	return string(data)
}

func TestSigningHistoryExportAndImport(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 3)
	sh := at(cluster)
	giveKeys(t, cluster, "web-0", 2)
	first := cluster.Key(0).PublicKey()
	second := cluster.Key(1).PublicKey()
	out := filepath.Join(t.TempDir(), "protection.json")

	got := sh.run(t, "keys", "history", "export", "--out", out)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "409 key-in-use")
	require.NoFileExists(t, out)
	got = sh.run(t, "keys", "history", "export", "--out", out, "--force")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "slashing protection of 2 keys written to "+out)
	data, err := os.ReadFile(out)
	require.NoError(t, err)
	file, err := signinghistory.Decode(data)
	require.NoError(t, err)
	require.Len(t, file.Keys, 2)
	now := uint64(time.Since(time.Unix(1_606_824_023, 0)) / (12 * 32 * time.Second))
	require.InDelta(t, now, file.Keys[0].Attestation.Target, 1, "the pod can have signed until now")
	require.Equal(t, ExitFailure, sh.run(t, "keys", "history", "export", "--out", out, "--force").code,
		"never overwrites a file")

	got = sh.run(t, "keys", "history", "export", second.String(), second.String(), "--out", out+"2", "--force", "-q")
	require.Zero(t, got.code, got.err)
	require.Empty(t, got.out)
	data, err = os.ReadFile(out + "2")
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(data), "pubkey"))

	// Windows saves files with a byte-order mark and CRLF.
	text := "\ufeff" + strings.ReplaceAll(protection(t, 100, first, foreignKey(t, 1).PublicKey()), "\n", "\r\n")
	got = sh.run(t, "keys", "history", "import", writeFile(t, text), "-o", "json")
	require.Equal(t, ExitFailure, got.code, "unknown keys are reported, the others imported")
	require.Contains(t, got.err, "slashing protection of 1 of 2 keys not imported")
	var report transfer.HistoryReport
	require.NoError(t, json.Unmarshal([]byte(got.out), &report))
	require.Equal(t, map[string]int{"imported": 1, "unknown": 1}, report.Counts)
	require.Equal(t, []wire.ImportedHistory{
		{Pubkey: first.String(), Result: wire.HistoryResultImported},
		{Pubkey: foreignKey(t, 1).PublicKey().String(), Result: wire.HistoryResultUnknown},
	}, report.Keys)
	got = sh.run(t, "keys", "history", "import", writeFile(t, protection(t, 100, first)))
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "total: imported 1")
}

// Files with thousands of keys do not fit into one request.
func TestSigningHistoryImportOfManyKeys(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	keys := make([]validator.PublicKey, 2500)
	for i := range keys {
		keys[i][0] = byte(i)
		keys[i][1] = byte(i >> 8)
	}
	got := at(cluster).run(t, "keys", "history", "import", writeFile(t, protection(t, 100, keys...)))
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.out, "total: unknown 2500")
	require.Contains(t, got.err, "slashing protection imported: 2500 of 2500")
	require.Len(t, cluster.Requests(), 3)
}

func TestHistoryCommandsCheckTheirArguments(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	wrongChain := strings.Replace(protection(t, 1, foreignKey(t, 1).PublicKey()), "0x00", "0x11", 1)
	for _, c := range []struct {
		args []string
		code int
		text string
	}{
		{[]string{"export"}, ExitUsage, "--out"},
		{[]string{"export", "0x12", "--out", "x"}, ExitUsage, "public key"},
		{[]string{"export", "--out", filepath.Join(t.TempDir(), "x")}, ExitFailure, "the cluster has no keys"},
		{[]string{"import"}, ExitUsage, "needs a file"},
		{[]string{"import", "/does/not/exist"}, ExitFailure, "no such file"},
		{[]string{"import", writeFile(t, `{"crypto":{}}`)}, ExitFailure, "not a slashing protection file"},
		{[]string{"import", writeFile(t, protection(t, 1))}, ExitFailure, "the file has no keys"},
		{[]string{"import", writeFile(t, wrongChain)}, ExitFailure, "409 other-chain"},
	} {
		got := at(cluster).run(t, append([]string{"keys", "history"}, c.args...)...)
		require.Equal(t, c.code, got.code, "%v: %s", c.args, got.err)
		require.Contains(t, got.err, c.text, fmt.Sprint(c.args))
	}
}

func TestKeysImportWithSlashingProtection(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	key := foreignKey(t, 1)
	other := foreignKey(t, 2).PublicKey()
	dir := newFolder(t)
	dir.put("key.json", encrypted(t, key))
	dir.put("from-old-client.json", []byte("\ufeff"+protection(t, 100, other, key.PublicKey())))

	got := sh.run(t, "keys", "import", dir.path, "--password-file", passwordFile(t), "--dry-run")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "slashing protection of 1 key would be imported from")
	report, got := sh.report(t, dir.path, "--password-file", passwordFile(t))
	require.Zero(t, got.code, got.err)
	require.Equal(t, []string{"from-old-client.json: skipped", "key.json: imported"}, results(report, dir.path))
	require.Equal(t, []transfer.ImportedProtection{{
		File: filepath.Join(dir.path, "from-old-client.json"),
		Keys: []wire.ImportedHistory{{Pubkey: key.PublicKey().String(), Result: wire.HistoryResultImported}},
	}}, report.SlashingProtection, "only about keys of the folder")

	given := writeFile(t, protection(t, 100, key.PublicKey()))
	got = sh.run(t, "keys", "import", dir.path, "--password-file", passwordFile(t), "--slashing-protection", given)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "slashing protection of 1 key imported from "+given)
	require.Contains(t, got.out, "--slashing-protection names another file")
}

func TestHistoryWithoutSignaturesIsNoProtection(t *testing.T) {
	t.Parallel()
	cluster, dir, keys := importSetup(t, 3)
	sh := at(cluster)
	empty := `{"pubkey":"` + keys[1].String() + `","signed_blocks":[{"slot":"0"}],"signed_attestations":[{}]}`
	with := func(history string) string { return strings.Replace(history, `"data": [`, `"data": [`+empty, 1) }
	history := strings.Replace(with(protection(t, 2, keys[0])), empty, empty+",", 1)
	dir.put("deleted.json", fmt.Appendf(nil, `{"data":[{"status":"deleted"}],"slashing_protection":%q}`, history))
	for _, more := range [][]string{{"--dry-run"}, nil, nil} { // the last time the keys are known
		report, got := sh.report(t, append(more, dir.path)...)
		require.Zero(t, got.code, got.err)
		for _, row := range report.Keys {
			require.Equal(t, row.Pubkey == keys[1].String() || row.Pubkey == keys[2].String(), row.NoHistory, row)
		}
	}
	require.Contains(t, sh.prints(t, "keys import "+dir.path), "slashing protection of 1 key imported")
	require.Contains(t, sh.prints(t, "keys history import "+filepath.Join(dir.path, "deleted.json")),
		"imported 1, empty 1")
	sh.rejects(t, "keys history import "+writeFile(t, with(protection(t, 2))), ExitFailure, "protects nothing")
}
