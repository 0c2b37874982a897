package cli

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
)

// withEveryKind returns a logged-in shell for a cluster with objects of every kind.
func withEveryKind(t *testing.T) shell {
	t.Helper()
	cluster, _ := described(t)
	cluster.Lead(0)
	sh := loggedIn(t, cluster)
	sh.env["XDG_CACHE_HOME"] = t.TempDir()
	sh.env["KUBECONFIG"] = filepath.Join(t.TempDir(), "config")
	sh.do(t,
		"allocate -n staking --pod a --pod-uid uid --keys 2 --remote-signer --layout teku --out "+t.TempDir(),
		"tokens create team/ci --role viewer", applyPool(t), "people suspend a@example.org",
		"people suspend --subject auth0|1",
		"clouds quotas add shop web small --hard pods=2", "clouds kv add shop web settings --set a=b",
		"clouds groups add shop web org/developers", "clouds roles add shop web view",
		"clouds instantiate shop web --wait",
	)
	return sh
}

// nameUses has, for each list, the commands that get each of its names in place of NAME. FOLDER is
// a new folder. After " ! " stands the cluster's refusal of a command that has found its object.
var nameUses = map[string][]string{
	"assignments": {
		"get pod NAME", "describe pod NAME", "assignments NAME", "assignments --pod NAME",
		"keys list --pod NAME", "deposits list --pod NAME",
		"allocate --pod NAME --pod-uid uid --keys 2 --remote-signer --layout teku --out FOLDER",
		"tokens create p --pod NAME --max-keys 1",
		"pause --pod NAME --reason x", "resume --pod NAME", "release --pod NAME",
	},
	"keys list": {
		"get key NAME", "get keys NAME", "keys show NAME", "pause NAME --reason x", "resume NAME",
		"keys move NAME --pool default", "keys retire NAME --reason x --force",
	},
	"deposits list": {"get deposits NAME", "deposits show NAME"},
	"pq list":       {"keys show NAME"},
	"pools list": {
		"get pools NAME", "pools get NAME", "keys list --pool NAME", "pause --pool NAME --reason x",
		"resume --pool NAME",
	},
	"tokens list": {"get token NAME", "tokens extend NAME", "tokens confirm NAME", "tokens revoke NAME"},
	"people list": {"get suspension NAME", "people suspend NAME", "people resume NAME"},
	"context list": {
		"get context NAME", "context use NAME", "whoami --context NAME", "logout NAME", "context delete NAME",
	},
	"clouds list": {
		"get cloud NAME", "clouds get NAME", "clouds status NAME",
		"clouds change NAME --description x", "clouds update NAME --wait",
		"clouds instantiate NAME", "clouds rotate-key NAME --wait", "clouds references list NAME",
		"clouds quotas get NAME small",
		"kubeconfig get NAME", "kubeconfig get NAME eu --merge", "kubeconfig remove NAME",
		"credential --cloud NAME --ref eu",
		"tokens create u --cloud NAME", "tokens list --cloud NAME", "tokens revoke u --cloud NAME",
		"clouds users add NAME a/b", "clouds users delete NAME/a/b", "clouds terminate NAME --wait",
		"clouds delete NAME",
	},
	"clouds projects list": {
		"get project NAME", "clouds list NAME", "clouds users list NAME", "clouds projects update NAME",
		"clouds projects delete NAME ! 409",
	},
	"clouds providers list": {"get provider NAME", "clouds clusters list NAME", "clouds providers delete NAME ! 409"},
	"clouds clusters list": {
		"get cluster NAME", "clouds clusters get NAME", "clouds clusters delete NAME ! 409",
		"clouds references update shop/web eu --cluster NAME",
	},
	"clouds references list": {
		"get reference NAME", "clouds references update NAME",
		"kubeconfig get NAME --out FOLDER/file", "credential --ref NAME",
		"clouds references delete NAME",
	},
	"clouds permissions list": {
		"get permission NAME", "clouds permissions update NAME --verbs get", "clouds permissions delete NAME",
	},
	"clouds quotas list": {
		"get quota NAME", "clouds quotas update NAME --hard pods=3", "clouds quotas delete NAME",
	},
	"clouds kv list": {"get kv NAME", "clouds kv update NAME --set c=d", "clouds kv delete NAME"},
	"clouds users list": {
		"get user NAME", "clouds users add NAME", "clouds users delete NAME ! a cloud needs at least one user",
	},
	"clouds groups list":     {"get group NAME", "clouds groups delete NAME", "clouds groups add NAME"},
	"clouds roles list":      {"get role NAME", "clouds roles delete NAME", "clouds roles add NAME"},
	"clouds status shop/web": {"kubeconfig get shop/web NAME", "clouds references get shop/web NAME"},
	"cluster status": {
		"get member NAME", "cluster promote NAME", "cluster transfer NAME", "cluster remove NAME --force",
	},
	"seal list":             {"seal add NAME", "seal remove NAME --force"},
	"audit list":            {"audit list --from NAME"},
	"backup list":           {"get backup NAME", "restore --stored NAME --yes"},
	"deposits changes":      {"deposits changes NAME"},
	"tls show CERTIFICATES": {"tls show NAME"},
}

// shellForList returns a shell in which the list is not empty. The fake cluster needs help with
// some lists.
func shellForList(t *testing.T, list string) (sh shell) {
	t.Helper()
	switch list {
	case "cluster status":
		sh, _ = membership(t)
	case "seal list":
		sh, _ = clusterWithSealedNode(t)
	case "audit list":
		sh, _ = audited(t, 3)
	case "backup list":
		sh = answering(t, map[string]any{
			"/v1/backups":                wire.Backups{Scheduled: true, Files: &[]wire.BackupFile{{Name: "monday"}}},
			"/v1/backups/monday/restore": wire.RestoredBackup{},
		})
	case "deposits changes":
		sh = answering(t, map[string]any{
			"/v1/stake-changes": wire.StakeChangePage{Changes: []wire.StakeChange{{ID: "top-up-1"}}},
		})
	default:
		sh = withEveryKind(t)
	}
	return sh
}

func answering(t *testing.T, byPath map[string]any) shell {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		answer, found := byPath[r.URL.Path]
		if found {
			clienttest.Answer(w, answer)
		}
		return found
	}
	return at(cluster)
}

func TestCommandsAcceptTheNamesOfEveryList(t *testing.T) {
	t.Parallel()
	certificates := t.TempDir()
	shell{}.prints(t, "tls init --nodes n1=localhost --out "+certificates)
	for list, uses := range nameUses {
		t.Run(list, func(t *testing.T) {
			t.Parallel()
			sh := shellForList(t, list)
			names := strings.Fields(sh.run(t,
				strings.Fields(strings.Replace(list, "CERTIFICATES", certificates, 1)+" -o name")...).out)
			require.NotEmpty(t, names)
			for _, use := range uses {
				for _, name := range names {
					line, refusal, refused := strings.Cut(
						strings.NewReplacer("NAME", name, "FOLDER", t.TempDir()).Replace(use), " ! ")
					if refused {
						sh.rejects(t, line, ExitFailure, refusal)
						continue
					}
					out := sh.prints(t, line+" -o json")
					require.True(t, json.Valid([]byte(out)), "%s printed %s", line, out)
				}
			}
		})
	}
}

func TestEveryListHasUsesOfItsNames(t *testing.T) {
	t.Parallel()
	root := New("test")
	covered := map[*cobra.Command]bool{}
	for list := range nameUses {
		cmd, _, err := root.Find(strings.Fields(list))
		require.NoError(t, err)
		covered[cmd] = true
	}
	for _, cmd := range allCommands(root) {
		isList := cmd.Flags().Lookup("no-headers") != nil
		if isList && cmd.Parent().Name() != "get" && cmd.Parent().Name() != "describe" {
			require.True(t, covered[cmd], "add %s to nameUses", cmd.CommandPath())
		}
	}
}

func TestListsNameTheParentsThatWereNotGiven(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	sh.do(t, "clouds projects create blog", "clouds create blog/web --namespace blog --user bob")
	for line, want := range map[string]string{
		"clouds list":                 "blog/web shop/web",
		"get cloud":                   "blog/web shop/web",
		"clouds list shop":            "web",
		"clouds list -n blog":         "blog/web",
		"clouds references list shop": "shop/web/eu shop/web/us",
		"get references shop/web":     "eu us",
		"get quotas blog":             "",
		"clouds users list":           "blog/web/bob shop/web/alice",
		"get groups shop web":         "org/developers",
	} {
		require.Equal(t, strings.Fields(want), strings.Fields(sh.prints(t, line+" -o name")), line)
	}
	require.Contains(t, sh.prints(t, "clouds list -o json"), `"project": "blog"`)
	require.Equal(t, "shop/web\n:4\n", sh.prints(t, "__completeNoDesc clouds status shop/w"))
	sh.rejects(t, "clouds quotas list typo", ExitFailure, "not-found")
	sh.rejects(t, "get cloud shop/web --state created", ExitUsage, "--state applies only to lists")
	sh.rejects(t, "get pod typo", ExitFailure, `pod "typo" not found`)
	for _, path := range []string{"shop/", "/web", "shop//web", "shop/web/", "shop/web/eu/more", "../web"} {
		sh.rejects(t, "kubeconfig get "+path, ExitUsage, "")
	}
}

func TestNamesOutsideTheFirstColumnAreAccepted(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	key := strings.Fields(sh.prints(t, "keys list -o name"))[0]
	require.Contains(t, sh.prints(t, "pause --reason x "+kit.Abbreviated(key)), key)
	sh.rejects(t, "pause --reason x "+key[:8]+"…", ExitUsage, "all of its digits")

	merged := sh.prints(t, "kubeconfig get shop/web/eu --merge")
	require.Contains(t, sh.prints(t, "kubeconfig remove "+merged), merged)
	sh.prints(t, "kubeconfig get shop/web/eu --merge")
	require.Contains(t, sh.prints(t, "kubeconfig remove alice@eu/shop/web"), merged)

	first := strings.TrimSpace(sh.prints(t, "tokens list -o name"))
	require.Contains(t, sh.prints(t, "tokens extend team/ci"), first)
	sh.prints(t, "tokens create team/ci --role admin")
	sh.rejects(t, "tokens revoke team/ci", ExitFailure, "2 tokens have the name team/ci")
	require.Empty(t, sh.do(t, "tokens revoke "+first, "tokens revoke team/ci", "tokens list -o name"))
}

func TestPodIsNeverTakenFromAnotherNamespace(t *testing.T) {
	t.Parallel()
	sh := withEveryKind(t)
	sh.rejects(t, "release --pod staking/a -n default", ExitUsage, "is not in --namespace default")
	sh.rejects(t, "tokens create p --max-keys 1 --pod staking/a -n default", ExitUsage, "is not in --namespace default")
	sh.export("POD=staking/a").rejects(t, "release -n default", ExitUsage, "is not in --namespace default")
	sh.export("POD=staking/a", "NAMESPACE=default").rejects(t, "release", ExitUsage, "is not in --namespace default")
	require.Contains(t, sh.export("NAMESPACE=default").prints(t, "release --pod staking/a"), "2 keys of pod staking/a")
}
