package devnet

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/client/keystore"
)

// withScripts returns a devnet whose programs are scripts that know the forks up to the given ones.
func withScripts(t *testing.T, prysmFork, gethFork string) *Devnet {
	t.Helper()
	scripts, err := filepath.Abs("testdata")
	require.NoError(t, err)
	program, err := os.Executable() // never started
	require.NoError(t, err)
	d := &Devnet{Program: program, running: map[string]<-chan struct{}{}, Options: Options{
		Dir: t.TempDir(), Preset: minimal, Slot: 4 * time.Second, Geth: filepath.Join(scripts, gethFork, "geth"),
		Prysm: map[string]string{
			prysmctl:        filepath.Join(scripts, prysmFork, prysmctl),
			validatorClient: filepath.Join(scripts, validatorClient),
		},
	}}
	require.NoError(t, d.open(t.Context()))
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return content
}

func TestBothChainsForkAtTheSameTimes(t *testing.T) {
	t.Parallel()
	for name, forks := range map[string][2]uint64{"Fulu": {0, 0}, "Gloas": {10, 0}, "Heze": {10, 11}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := withScripts(t, "heze", "heze")
			d.Gloas, d.Heze = forks[0], forks[1]
			require.NoError(t, d.writeGenesis(t.Context()))

			text := readFile(t, d.Path(configFile))
			require.NotRegexp(t, `(?m): *$`, string(text), "a key has no value")
			var config map[string]json.RawMessage
			require.NoError(t, yaml.UnmarshalStrict(text, &config))
			require.Contains(t, config, "HEZE_FORK_VERSION")
			var genesis core.Genesis
			require.NoError(t, json.Unmarshal(readFile(t, d.Path(genesisFile)), &genesis))
			times := []*uint64{genesis.Config.AmsterdamTime, genesis.Config.BogotaTime}
			for i, key := range []string{"GLOAS_FORK_EPOCH", "HEZE_FORK_EPOCH"} {
				if forks[i] == 0 {
					require.Equal(t, strconv.FormatUint(math.MaxUint64, 10), string(config[key]))
					require.Nil(t, times[i], key)
					continue
				}
				require.Equal(t, strconv.FormatUint(forks[i], 10), string(config[key]))
				require.Equal(t, new(uint64(d.genesis.Unix())+forks[i]*8*4), times[i], key)
			}
			require.Equal(t, []byte{0x33}, genesis.Alloc[common.HexToAddress("0x8483")].Code, "geth's own contract")
			require.NotContains(t, genesis.Alloc, common.HexToAddress("0x01"))
			require.NotEmpty(t, genesis.Alloc[depositContract].Code)
		})
	}
}

func TestHezeNeedsProgramsThatSupportIt(t *testing.T) {
	t.Parallel()
	check := func(prysmFork, gethFork string, heze uint64) error {
		d := withScripts(t, prysmFork, gethFork)
		d.Heze = heze
		return d.checkHeze(t.Context())
	}
	require.NoError(t, check("gloas", "gloas", 0))
	require.NoError(t, check("heze", "heze", 11))
	require.ErrorContains(t, check("gloas", "heze", 11), "set CLIENTS")
	require.ErrorContains(t, check("heze", "gloas", 11), "set GETH")
}

// flagValue returns the value of the last flag with this name.
func flagValue(t *testing.T, flags []string, name string) string {
	t.Helper()
	for _, flag := range slices.Backward(flags) {
		if value, found := strings.CutPrefix(flag, name+"="); found {
			return value
		}
	}
	require.FailNow(t, "missing flag", "%s is not in %v", name, flags)
	return ""
}

func TestInteropClientGetsAWalletWithExactlyItsKeys(t *testing.T) {
	t.Parallel()
	// These are the first keys of the interop specification.
	const first, second = "0xa99a76ed7796f7be22d5b7e8", "0xb89bebc699769726a318c8e9"
	d := withScripts(t, "gloas", "gloas")
	launch := func(from, count int) (keys []string) {
		require.NoError(t, d.launchInterop(t.Context(), "control", from, count))
		select {
		case <-d.running["control"]:
		case <-time.After(time.Minute):
			require.FailNow(t, "the script has not ended")
		}
		flags := strings.Split(string(readFile(t, d.Path("control", "log"))), "\n")
		wallet := flagValue(t, flags, "--wallet-dir")
		require.FileExists(t, filepath.Join(wallet, "direct", "accounts", "all-accounts.keystore.json"))
		require.FileExists(t, flagValue(t, flags, "--wallet-password-file"))
		entries, err := keystore.Read(t.Context(), filepath.Dir(wallet))
		require.NoError(t, err)
		for _, e := range entries {
			keys = append(keys, e.PublicKey.String()[:len(first)])
		}
		return keys
	}
	require.Equal(t, []string{first, second}, launch(0, 2))
	require.Equal(t, []string{second}, launch(1, 1))
	require.Equal(t, []string{first, second}, launch(0, 2))
}

func TestPoolClientHasTheFlagsOfTheChart(t *testing.T) {
	t.Parallel()
	d := withScripts(t, "gloas", "gloas")
	flags, err := d.poolClientFlags("pod", "http://127.0.0.1:1", 2)
	require.NoError(t, err)
	require.Contains(t, flags, "--stateless")
	require.Empty(t, readFile(t, flagValue(t, flags, "--validators-external-signer-key-file")))

	var chart struct {
		Clients map[string]struct{ Args []string }
	}
	require.NoError(t, yaml.Unmarshal(readFile(t, "../../deploy/validators/chart/values.yaml"), &chart))
	require.NotEmpty(t, chart.Clients["prysm"].Args)
	plainName := regexp.MustCompile(`^--[a-z-]+(=|$)`) // The chart computes the names of two flags.
	for _, arg := range chart.Clients["prysm"].Args {
		name := plainName.FindString(arg)
		require.True(t, slices.ContainsFunc(flags, func(f string) bool { return strings.HasPrefix(f, name) }), arg)
	}
}

func TestPayloadCountsIfTheNextBlockBuildsOnIt(t *testing.T) {
	t.Parallel()
	bid := func(parent, hash string) string {
		const format = `,"signed_execution_payload_bid":{"message":{"parent_block_hash":%q,"block_hash":%q}}`
		return fmt.Sprintf(format, parent, hash)
	}
	// Block 8 precedes Gloas, the payload of block 10 is lost, and block 17 is in the next epoch.
	bodies := map[int]string{8: "", 9: bid("a", "b"), 10: bid("b", "c"), 14: bid("b", "d"), 17: bid("d", "e")}
	mux := http.NewServeMux()
	serve := func(path, data string) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"data":%s}`, data) })
	}
	serve("/eth/v1/validator/duties/proposer/1", `[{"slot":"10","validator_index":"70"}]`)
	serve("/eth/v1/beacon/states/8/sync_committees", `{"validators":[]}`)
	for slot, body := range bodies {
		serve(fmt.Sprint("/eth/v2/beacon/blocks/", slot), `{"message":{"body":{"sync_aggregate":{}`+body+`}}}`)
	}
	server := httptest.NewServer(mux)
	defer server.Close()

	d := &Devnet{Options: Options{Preset: minimal}, BeaconAPI: server.URL}
	duties, err := d.blocksAndSyncMessages(t.Context(), 1)
	require.NoError(t, err)
	all := tally(duties, func(Duty) bool { return true })
	require.Contains(t, all.String(), "4/8 blocks, 0/0 sync messages, 2/3 payloads")
	require.Contains(t, duties, Duty{Payload, 10, 70, false})
}
