package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

const (
	owner = "0x2222222222222222222222222222222222222222"
	fees  = "0x1111111111111111111111111111111111111111"
	// The address has no quotes, so YAML would read a number.
	poolFile = "apiVersion: keysteward.io/v1\nkind: KeyPool\n" +
		"metadata: {name: acme}\nspec:\n  namespaces: [default]\n  payer: external\n" +
		"  withdrawalAddress: " + owner + "\n  feeRecipient: \"" + fees + "\"\n  gasLimit: 45000000\n"
)

func applyPool(t *testing.T, replacements ...string) string {
	t.Helper()
	return "apply -f " + writeFile(t, strings.NewReplacer(replacements...).Replace(poolFile))
}

// withPool has a seed and the pool acme.
func withPool(t *testing.T, adopted ...uint64) (*clienttest.Cluster, shell) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	cluster.Beacon = &clienttest.BeaconNode{}
	for _, index := range adopted {
		cluster.Adopt(index)
	}
	cluster.AllowOffers()
	sh := at(cluster)
	sh.prints(t, applyPool(t))
	return cluster, sh
}

// paidKeys adds free keys to the pool acme.
func paidKeys(t *testing.T, cluster *clienttest.Cluster, n int) []string {
	t.Helper()
	sh := at(cluster)
	sh.prints(t, fmt.Sprintf("keys generate --pool acme --count %d --out %s/data.json", n, t.TempDir()))
	cluster.PayOffers()
	return strings.Fields(sh.prints(t, "keys list --pool acme --state free -o name"))
}

func TestApplyPools(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	require.Equal(t, "pool acme: unchanged\n", sh.prints(t, applyPool(t)))
	for _, export := range []string{"pools get acme -o yaml", "pools list -o yaml", "get pools -o json"} {
		require.Regexp(t, `^(pool \w+: unchanged\n)+$`,
			sh.prints(t, "apply -f "+writeFile(t, sh.prints(t, export))), export)
	}
	change := applyPool(t, "45000000", "60000000")
	require.Contains(t, sh.prints(t, change+" --dry-run"), "gasLimit: 45000000 -> 60000000")
	require.Regexp(t, "gas limit +45000000", sh.prints(t, "pools get acme"))
	sh.prints(t, change)
	require.Regexp(t, "gas limit +60000000", sh.prints(t, "pools get acme"))

	sh.rejects(t, applyPool(t, "45000000", "45.000"), ExitUsage, "line 9: gasLimit: expected a whole number")
	sh.rejects(t, applyPool(t, "feeRecipient", "feeRecipent"), ExitUsage, `unknown field "feeRecipent"`)
	sh.rejects(t, applyPool(t, "{name: acme}", "{}"), ExitUsage, "metadata.name is required")
	sh.rejects(t, "apply -f "+writeFile(t, poolFile+"---\n"+poolFile), ExitUsage, "duplicate pool acme")
	sh.rejects(t, applyPool(t, "acme", "default"), ExitFailure, "takes its settings from the servers' flags")
	sh.rejects(t, applyPool(t, "acme", "new", owner, "0x"+zeros(40))+" --dry-run", ExitFailure, "withdrawalAddress")
	require.Equal(t, "default\nacme\n", sh.prints(t, "pools list -o name"))
	sh.prints(t, "pools delete acme")
	sh.rejects(t, "pools get acme", ExitFailure, "404")
}

func TestApplyPoolsBesideClouds(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	both := writeFile(t, poolFile+"---\n"+sh.prints(t, "clouds get shop web -o yaml"))
	out := sh.prints(t, "apply --dry-run -f "+both)
	require.Contains(t, out, "+ pool acme")
	require.Contains(t, out, "shop/web:")
	require.Equal(t, "default\n", sh.prints(t, "pools list -o name"))
}

func TestListsShowAndFilterPools(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	giveKeys(t, cluster, "web-0", 1)
	keys := paidKeys(t, cluster, 3)
	allocate := "allocate --remote-signer --layout teku --pod p --pool acme --out " + t.TempDir()
	require.Contains(t, sh.prints(t, allocate+" --keys 3"), "holds 3 keys")
	require.Contains(t, sh.prints(t, allocate+" --keys 1 --shrink"), "holds 1 key,")
	for _, list := range []string{"keys list", "assignments"} {
		require.Regexp(t, `POOL\n(?s).* default\n`, sh.export("pool=acme").prints(t, list),
			"the variable is for allocate")
		require.NotContains(t, sh.prints(t, list+" --pool default"), "POOL")
		require.NotContains(t, sh.prints(t, list+" --pool acme"), "web-0")
	}
	require.Empty(t, sh.prints(t, "deposits list --pool acme -o name"))
	require.Regexp(t, "pool +acme", sh.prints(t, "keys show "+keys[0]))
	got := sh.run(t, "allocate", "--pool", "")
	require.Equal(t, ExitUsage, got.code)
	require.Contains(t, got.err, "--pool")

	sh.prints(t, applyPool(t, "acme", "other"))
	free := sh.prints(t, "keys list --pool acme --state free -o name")
	require.Equal(t, "2 keys moved to pool other\n", sh.prints(t, "keys move --pool other "+free))
	require.Equal(t, free, sh.prints(t, "keys list --pool other -o name"))

	token := filepath.Join(t.TempDir(), "token")
	require.NotContains(t, sh.prints(t, "tokens list"), "POOLS")
	sh.prints(t, "tokens create owner --role viewer --pool other --pool default --out "+token)
	require.Regexp(t, `POOLS\n.* (other,default|default,other)\n`, sh.prints(t, "tokens list"))
}

func TestImportIntoPool(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	key := foreignKey(t, 1)
	dir := newFolder(t)
	dir.put("keystore.json", cheapKeystore(t, key, "correct horse"))
	line := "keys import " + dir.path + " --password-file " + passwordFile(t) + " --pool "
	sh.rejects(t, line+"acne --dry-run", ExitFailure, "404")
	sh.prints(t, line+"acme")
	require.Equal(t, key.PublicKey().String()+"\n", sh.prints(t, "keys list --pool acme -o name"))
	sh.rejects(t, line+"default", ExitOK, "already had 1 key in a pool other than")
}

func TestReturningKeyKeepsItsPoolUnlessAnotherIsNamed(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	key := foreignKey(t, 1).PublicKey().String()
	dir := newFolder(t)
	dir.put("keystore.json", cheapKeystore(t, foreignKey(t, 1), "correct horse"))
	line := "keys import " + dir.path + " --password-file " + passwordFile(t)
	sh.prints(t, line+" --pool acme")

	cluster.Retire(key, "operator", "")
	dir.put("new.json", cheapKeystore(t, foreignKey(t, 2), "correct horse"))
	require.Contains(t, sh.prints(t, line), "in pool acme")
	require.Equal(t, key+"\n", sh.prints(t, "keys list --pool acme --state resting -o name"))

	cluster.Retire(key, "operator", "")
	sh.prints(t, "pools delete acme")
	sh.rejects(t, line+" --dry-run", ExitFailure, "1 of 2 rejected")
	sh.rejects(t, line, ExitFailure, "1 of 2 rejected")
	sh.prints(t, line+" --pool default")
	require.Contains(t, sh.prints(t, "keys list --pool default --state resting -o name"), key)
}

func TestAllocateWritesFeeRecipientAndGasLimit(t *testing.T) {
	t.Parallel()
	for layout, want := range map[string]map[string]string{
		"lighthouse": {
			"validators/validator_definitions.yml": "suggested_fee_recipient: \"FEES\"\n  gas_limit: 45000000\n",
		},
		"nimbus": {
			"validators/KEY/suggested_fee_recipient.hex": "FEES\n",
			"validators/KEY/suggested_gas_limit.json":    "45000000\n",
		},
		"teku": {
			"OPTIONS": "validators-proposer-default-fee-recipient: \"FEES\"\n" +
				"validators-builder-registration-default-gas-limit: 45000000\n",
		},
		"prysm":    {"OPTIONS": "suggested-fee-recipient: \"FEES\"\nsuggested-gas-limit: \"45000000\"\n"},
		"lodestar": {"OPTIONS": "suggestedFeeRecipient: \"FEES\"\ndefaultGasLimit: 45000000\n"},
	} {
		for flag, options := range map[string]string{"": "proposer.yaml", "--remote-signer": "remote-signer.yaml"} {
			t.Run(layout+flag, func(t *testing.T) {
				t.Parallel()
				cluster, sh := withPool(t)
				key := paidKeys(t, cluster, 1)[0]
				dir := t.TempDir()
				for _, recipient := range []string{fees, owner} {
					// the second run follows a change of the pool
					sh.prints(t, applyPool(t, fees, recipient))
					sh.export("pool=acme").prints(t,
						fmt.Sprintf("allocate --pod p --keys 1 --out %s --layout %s %s", dir, layout, flag))
					fill := strings.NewReplacer("FEES", recipient, "KEY", key, "OPTIONS", options).Replace
					for name, settings := range want {
						text, err := os.ReadFile(filepath.Join(dir, fill(name)))
						require.NoError(t, err)
						require.Equal(t, 1, strings.Count(string(text), fill(settings)), string(text))
						for _, path := range regexp.MustCompile(`_path: (.*)`).FindAllStringSubmatch(string(text), -1) {
							require.FileExists(t, path[1])
						}
					}
				}
			})
		}
	}
}

func TestPoolShowsTheResultsOfItsPods(t *testing.T) {
	t.Parallel()
	for want, results := range map[string]*wire.PodResults{
		`results are unknown`:  nil,
		`ns/a +not known yet `: {Votes: 9},
		`ns/a +none known `:    {BlocksDue: 1, BlocksSigned: 1, BlocksLanded: 1},
		`SOLE KEYS\nns/a +not known yet +0\nNo results from the chain yet.*--beacon-api`: {},
		`(?s)ns/a +lost-block; goes last +2 +unknown +3 of 4 +0 of 1 +unknown +7 of 9.*Before you stop a pod`: {
			Faults:       []string{"lost-block"},
			GoesLast:     true,
			SoleKeys:     2,
			BlocksDue:    4,
			BlocksAsked:  3,
			BlocksSigned: 1,
			Votes:        9,
			WrongHead:    2,
		},
	} {
		pool := wire.Pool{Name: "lido", Pods: []wire.PoolPod{{Namespace: "ns", Pod: "a", Results: results}}}
		pool.Spec.Shared.Copies = 2
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			clienttest.Answer(w, pool)
			return true
		}
		require.Regexp(t, want, at(cluster).prints(t, "pools get lido"))
	}
}
