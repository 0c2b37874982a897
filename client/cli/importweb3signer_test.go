package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
)

// historyOf returns slashing protection in which each numbered key last attested in its epoch.
func historyOf(t *testing.T, lastEpochs map[byte]uint64) []byte {
	t.Helper()
	f := &signinghistory.File{}
	for n, epoch := range lastEpochs {
		f.Keys = append(f.Keys, signinghistory.Key{
			PublicKey:   foreignKey(t, n).PublicKey(),
			Attestation: &signinghistory.Attestation{Source: max(epoch, 1) - 1, Target: epoch},
		})
	}
	data, err := f.Encode()
	require.NoError(t, err)
	return data
}

func leftBehindIn(report transfer.ImportReport) (keys []string) {
	for _, one := range report.LeftBehind {
		keys = append(keys, one.Pubkey)
	}
	return keys
}

func TestImportNamesTheValidatorsThatItLeavesBehind(t *testing.T) {
	t.Parallel()
	const (
		inFolder = iota
		inCluster
		retired
		active
		offline
		exited
		unused
		wrongEpoch
	)
	name := func(n byte) string { return foreignKey(t, n).PublicKey().String() }
	cluster, dir, _ := importSetup(t, 1)
	cluster.ImportKeys(foreignKey(t, inCluster), foreignKey(t, retired))
	cluster.Retire(name(retired), "operator", "")
	dir.put("history.json", historyOf(t, map[byte]uint64{
		inFolder: 1000, inCluster: 1000, retired: 1000, active: 1000,
		offline: 800, exited: 700, unused: 0, wrongEpoch: 1 << 40,
	}))
	want := []string{name(retired), name(active), name(offline), name(wrongEpoch)}
	for _, flags := range [][]string{{"--dry-run"}, nil, nil} {
		report, got := at(cluster).report(t, append([]string{dir.path}, flags...)...)
		require.Zero(t, got.code, got.err)
		require.ElementsMatch(t, want, leftBehindIn(report))
	}
	got := at(cluster).run(t, "keys", "import", dir.path)
	require.Contains(t, got.out, "4 validators left behind")
	require.Contains(t, got.out, name(active))

	dir.put("history.json", historyOf(t, map[byte]uint64{inFolder: 1000, inCluster: 1000, exited: 700}))
	require.NotContains(t, at(cluster).run(t, "keys", "import", dir.path).out, "left behind")
}

func TestImportWarnsOfKeysThatWeb3SignerLoadsFromNoFile(t *testing.T) {
	t.Parallel()
	cluster, dir, _ := importSetup(t, 0)
	raw := func(n byte) []byte {
		return fmt.Appendf(nil, "type: file-raw\nprivateKey: '0x%x'\n", foreignKey(t, n).Bytes())
	}
	dir.put("a.bak", raw(0))
	dir.put("a.yaml", raw(0))
	dir.put("a.yaml.bak", raw(0))
	dir.put("b.yaml.off", raw(1))
	dir.put("b.yaml.old", raw(1))
	dir.put("config.yaml", []byte("eth2.aws-secrets-enabled: true\n"))
	report, got := at(cluster).report(t, dir.path)
	require.Zero(t, got.code, got.err)
	var disabled []string
	for _, row := range report.Keys {
		if row.Disabled {
			disabled = append(disabled, filepath.Base(row.File))
		}
	}
	require.Equal(t, []string{"b.yaml.off"}, disabled)

	out := strings.Join(strings.Fields(at(cluster).run(t, "keys", "import", dir.path).out), " ")
	require.Contains(t, out, "1 key disabled")
	require.Contains(t, out, "config.yaml points to a secrets manager")
}
