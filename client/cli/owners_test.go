package cli

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// warns runs a command that succeeds, and returns its standard error.
func (s shell) warns(t *testing.T, line string) string {
	t.Helper()
	got := s.run(t, strings.Fields(line)...)
	require.Zero(t, got.code, got.err)
	return got.err
}

func TestApplyWarnsEvenIfItIsQuiet(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	for range 2 { // The second time, nothing changes.
		warnings := sh.warns(t, applyPool(t, "gasLimit: 45000000", "amountGwei: 3200000000\n  maxKeys: 0")+" --quiet")
		require.Contains(t, warnings, "warning: pool acme: each deposit is 3.2 ETH")
		require.Contains(t, warnings, "warning: pool acme: line 10: maxKeys is empty")
	}
	require.Empty(t, sh.warns(t, applyPool(t, "gasLimit: 45000000", "amountEth: 1\n  compounding: true")),
		"the deposits of an stVault")
}

func TestDepositDataPaysOnlyThePresentOwner(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	dir := t.TempDir()
	sh.prints(t, "keys generate --pool acme --count 1 --out "+dir+"/1.json")
	former := strings.TrimSpace(sh.prints(t, "keys list --pool acme -o name"))
	require.Contains(t, sh.warns(t, "deposits export --pool acme"), "to be paid: 1 offered key of pool acme")
	require.Contains(t, sh.warns(t, "deposits export --pool acme --paid"), "already paid: 0 deposits")

	sh.prints(t, applyPool(t, "acme", "other", owner, fees))
	sh.rejects(t, "keys move --pool other "+former, ExitFailure, "would pay another owner")
	require.Contains(t, sh.warns(t, applyPool(t, owner, fees)), "1 offered key stay 0x01"+zeros(22)+owner[2:])
	sh.prints(t, "keys generate --pool acme --count 1 --out "+dir+"/2.json")
	got := sh.run(t, "deposits", "export", "--pool", "acme", "--quiet")
	require.Equal(t, contentOf(t, dir+"/2.json"), got.out)
	require.Contains(t, got.err, former+" has 0x01"+zeros(22)+owner[2:])
}

func TestDepositDataInFilesOfLimitedSize(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	dir := t.TempDir()
	generate := "keys generate --pool acme --count 21 --keys-per-file 2 --out " + dir + "/lido.json"
	require.Contains(t, sh.prints(t, generate), "11 files, "+dir+"/lido-01.json to "+dir+"/lido-11.json")
	sh.rejects(t, generate, ExitFailure, "lido-01.json exists: nothing was generated")
	sh.rejects(t, "deposits export --pool acme --keys-per-file 2", ExitUsage, "needs --out")
	sh.prints(t, "deposits export --pool acme --keys-per-file 2 --out "+dir+"/again.json")

	files, err := filepath.Glob(dir + "/lido*")
	require.NoError(t, err)
	var all strings.Builder
	for _, name := range files {
		text := contentOf(t, name)
		require.LessOrEqual(t, strings.Count(text, "pubkey"), 2)
		require.Equal(t, text,
			contentOf(t, filepath.Join(dir, strings.Replace(filepath.Base(name), "lido", "again", 1))))
		all.WriteString(text)
	}
	require.Equal(t, strings.ReplaceAll(all.String(), "][", ", "), sh.prints(t, "deposits export --pool acme"))
}

// typed is the input of a terminal, to which one can also write.
type typed struct {
	io.Reader
	io.Writer
}

func TestMoveNamesThePodThatLosesAKey(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	keys := paidKeys(t, cluster, 3)
	sh.prints(t, "allocate --remote-signer --layout teku --pod p --pool acme --keys 3 --out "+t.TempDir())
	sh.prints(t, "pause --pool acme --reason why")
	require.Regexp(t,
		"^warning: .*pod default/p loses .*\nwarning: .*the pause of pool acme no longer applies.*\n"+
			"warning: .*withdrawal address of another pool.*\n$",
		sh.warns(t, "keys move --pool default "+keys[0]))

	person := sh
	person.terminal = true
	person.stdin = typed{Reader: strings.NewReader("no\n")}
	person.rejects(t, "keys move --pool default "+keys[1], ExitFailure, "not confirmed")
	require.Contains(t, sh.prints(t, "keys list --pool acme -o name"), keys[1])
	person.stdin = typed{Reader: strings.NewReader("move\n")}
	person.prints(t, "keys move --pool default "+keys[1])
	require.NotContains(t, sh.prints(t, "keys list --pool acme -o name"), keys[1])
}

func TestExportNamesAPauseAndRespectsTheBan(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	keys := paidKeys(t, cluster, 2)
	export := func(key string) string { return "keys export --yes --layout teku --out " + t.TempDir() + " " + key }
	sh.prints(t, "pause --all --reason incident")
	require.Regexp(t, `warning: .*paused \(all, .*: incident\): a pause cannot stop`, sh.warns(t, export(keys[0])))
	sh.prints(t, applyPool(t, "gasLimit: 45000000", "keystores: false"))
	sh.rejects(t, export(keys[1]), ExitFailure, "nothing was exported")
	require.Regexp(t, "keystores +no", sh.prints(t, "pools get acme"))
}

func TestExitsOfAPoolAreSignedInOneBatch(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	paidKeys(t, cluster, 4)
	var requests atomic.Int32
	cluster.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, "exit") {
			requests.Add(1)
		}
		return false
	}
	require.Contains(t, sh.prints(t, "keys exit --pool acme --yes --out "+t.TempDir()), "4 signed exits")
	require.EqualValues(t, 2, requests.Load())
}
