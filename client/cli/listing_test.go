package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rivo/uniseg"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
)

func requireFits(t require.TestingT, text string, width int) {
	for line := range strings.Lines(text) {
		require.LessOrEqual(t, uniseg.StringWidth(line), width, "%s\nin\n%s", line, text)
	}
}

func TestListFilters(t *testing.T) {
	t.Parallel()
	sh := at(clusterWithKeys(t))
	for line, rows := range map[string]int{
		"keys list":                   4,
		"keys list --pod validator-0": 2,
		"keys list --pod default/validator-0 -n default": 2,
		"keys list -n other":                             0,
		"keys list --state Held":                         4,
		"keys list --state quarantined":                  0,
		"deposits list --pod validator-1":                2,
		"deposits list -n other":                         0,
		"assignments --pod validator-1":                  2,
		"assignments --state resting":                    0,
		"assignments -n default --state held":            4,
		"cluster status":                                 3,
	} {
		require.Equal(t, rows, strings.Count(sh.prints(t, line+" --no-headers"), "\n"), line)
	}
	require.Contains(t, sh.prints(t, "assignments -n other -o json"), `"assignments": []`)
	require.Equal(t, "default/validator-0\ndefault/validator-1\n",
		sh.export("POD=x", "NAMESPACE=x", "STATE=free", "WATCH=true").prints(t, "assignments -o name"),
		"variables of other commands")
	require.Empty(t, sh.export("STATE=free").prints(t, "keys list -o name"))
	sh.rejects(t, "keys list --pod a/b -n c", ExitUsage, "is not in --namespace c")
	sh.rejects(t, "keys list --pod a/", ExitUsage, "expected NAME or NAMESPACE/NAME")
	sh.rejects(t, "seal status -o name", ExitUsage, "choose one of")
}

func TestTablesFitATerminal(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	giveKeys(t, cluster, "lighthouse-validator-of-a-partner-12", 1)
	audit, _ := audited(t, 3)
	_, clouds := described(t)
	clouds.prints(t, "tokens create continuous-integration --role operator --namespace staking,testing")
	clouds.prints(t, "clouds instantiate shop web --wait")
	for line, pipe := range map[string]shell{
		"assignments":               at(cluster),
		"keys list":                 at(cluster),
		"deposits list":             at(cluster),
		"cluster status":            at(cluster),
		"audit list":                audit,
		"tokens list":               clouds,
		"clouds list shop":          clouds,
		"clouds clusters list acme": clouds,
		"clouds status shop web":    clouds,
	} {
		terminal := pipe
		terminal.columns = 80
		requireFits(t, terminal.prints(t, line), 80)
		require.Equal(t, pipe.prints(t, line), terminal.prints(t, line+" -o wide"))
		require.Equal(t, pipe.prints(t, line+" -o name"), terminal.prints(t, line+" -o name"))
		if line == "assignments" || line == "audit list" {
			golden(t, strings.Fields(line)[0]+"-80.golden", terminal.prints(t, line))
		}
	}
}

func TestTableFittingLosesNoCharacter(t *testing.T) {
	t.Parallel()
	letters := func(text string) []rune {
		return slices.Sorted(slices.Values([]rune(strings.Join(strings.Fields(text), ""))))
	}
	rapid.Check(t, func(t *rapid.T) {
		titles := []string{"A", "B", "C", "REASON"}[:rapid.IntRange(1, 4).Draw(t, "columns")]
		rows := rapid.SliceOfN(rapid.SliceOfN(rapid.StringMatching(`[a-c/é鍵 ]{1,90}`), len(titles), len(titles)), 1, 3).
			Draw(t, "rows")
		width := rapid.IntRange(20, 120).Draw(t, "width")
		want := letters(strings.Join(slices.Concat(rows...), ""))
		var out strings.Builder
		kit.Fit(titles, rows, width).Print(&out, false)
		requireFits(t, out.String(), width)
		require.Equal(t, want, letters(out.String()))
	})
}

func TestShowAcceptsAbbreviatedKeys(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	sh := at(cluster)
	key := cluster.Key(1).PublicKey().String()
	sh.columns = 80
	for _, short := range []string{
		kit.Abbreviated(key), key[:6], key[:60], strings.ToUpper(key[2:9]), key[:8] + "…" + key[92:],
	} {
		require.Contains(t, sh.prints(t, "keys show "+short), key)
	}
	require.Contains(t, sh.prints(t, "deposits show "+key[:8]), key)
	sh.rejects(t, "keys show "+key[:8]+"…0000", ExitFailure, "no public key matches")
	sh.rejects(t, "keys retire --reason x "+key[:20], ExitUsage, "public key")
}

func TestCommandAliases(t *testing.T) {
	t.Parallel()
	sh := at(clusterWithKeys(t))
	for alias, line := range map[string]string{
		"keys ls":          "keys list",
		"get keys":         "keys list",
		"ls pods":          "assignments",
		"get nodes":        "cluster status",
		"cluster ls":       "cluster status",
		"keys get 8c04":    "keys show 8c04",
		"get deposit 8c04": "deposits show 8c04",
		"get projects":     "clouds projects ls",
		"--version":        "version",
	} {
		require.Equal(t, sh.prints(t, line), sh.prints(t, alias), alias)
	}
}

// allCommands returns root and every command below it.
func allCommands(root *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{root}
	for _, cmd := range root.Commands() {
		all = append(all, allCommands(cmd)...)
	}
	return all
}

func TestFlagsMeanTheSameEverywhere(t *testing.T) {
	t.Parallel()
	for _, cmd := range allCommands(New("test")) {
		flags := cmd.Flags()
		path := cmd.CommandPath()
		for name, short := range map[string]string{"namespace": "n", "watch": "w", "output": "o", "quiet": "q"} {
			if f := flags.Lookup(name); f != nil {
				require.Equal(t, short, f.Shorthand, "%s --%s", path, name)
			}
		}
		if f := flags.Lookup("output"); f != nil && !f.Hidden {
			require.Contains(t, f.Usage, "format", path)
		}
		if cmd.Name() == "list" {
			require.NotNil(t, flags.Lookup("no-headers"), path)
		}
	}
}

func TestOutOverridesTheVariableOfItsOldName(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	folder := t.TempDir()
	sh := at(cluster).export("OUT="+filepath.Join(folder, "allocate"), "OUTPUT_FILE="+filepath.Join(folder, "old"))
	line := "deposit-data --network hoodi --count 1 --bls-withdrawal --mnemonic-file " +
		writeFile(t, strings.Repeat("abandon ", 11)+"about")
	sh.prints(t, line+" --out "+filepath.Join(folder, "new"))
	sh.prints(t, line)
	require.FileExists(t, filepath.Join(folder, "new"))
	require.FileExists(t, filepath.Join(folder, "old"))
	sh.export("OUTPUT=wide").rejects(t, "backup", ExitUsage, "expected a file name")
}

func TestCompletionFromTheCluster(t *testing.T) {
	t.Parallel()
	cluster, _ := described(t)
	giveKeys(t, cluster, "validator-0", 2)
	sh := loggedIn(t, cluster)
	sh.prints(t, "tokens create ci --role viewer")
	first := cluster.Key(0).PublicKey().String()
	second := cluster.Key(1).PublicKey().String()
	for line, want := range map[string]string{
		"keys show 0xb": second, "keys exit " + second + " ": first, "keys show " + first + " ": "", "keys show zz": "",
		"release --pod ": "validator-0", "release -n other --pod ": "", "get pods -n ": "default",
		"release --pod validator-0 --pod-uid ": "uid",
		"tokens revoke ":                       strings.TrimSpace(sh.prints(t, "tokens list -o name")),
		"tokens create ":                       "", "cluster transfer node-1": "node-1",
		"clouds status ": "shop", "clouds get shop ": "web", "clouds create shop ": "",
		"kubeconfig get shop web e":  "eu",
		"clouds clusters get acme e": "eu", "credential --project shop --cloud ": "web",
		"context use ": "prod", "status --context ": "prod",
	} {
		got := sh.run(t, strings.Split("__completeNoDesc "+line, " ")...)
		require.Equal(t, strings.TrimSpace(want+"\n:4"), strings.TrimSpace(got.out), line)
	}
	require.Equal(t, ":0\n", sh.prints(t, "__complete keys import x"), "files")
}

func TestCompletionExplainsFailures(t *testing.T) {
	t.Parallel()
	require.Contains(t, at(clusterWithKeys(t)).prints(t, "__complete keys show 0x"), "_activeHelp_ too many keys")
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = refuse(503, "overloaded", "busy $(id)")
	require.Regexp(t, `^_activeHelp_ .*busy \(id\).*\n:4\n$`, at(cluster).prints(t, "__complete keys show 0x"))
	require.Len(t, cluster.Requests(), 1, "no retry")
}
