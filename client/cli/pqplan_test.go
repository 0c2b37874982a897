package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func validatorsOf(owner byte, count int) []clienttest.ChainValidator {
	credentials := validator.AddressCredentials([20]byte{owner})
	return slices.Repeat([]clienttest.ChainValidator{{Credentials: credentials}}, count)
}

func withChainValidators(tb testing.TB, list []clienttest.ChainValidator) (shell, []validator.PublicKey) {
	tb.Helper()
	cluster := clienttest.Start(tb, 1)
	cluster.Beacon = &clienttest.BeaconNode{}
	return at(cluster), cluster.AdoptValidators(list)
}

func TestPQPlanWritesThePlanAndExplainsIt(t *testing.T) {
	t.Parallel()
	list := slices.Concat(validatorsOf(0xa1, 300), validatorsOf(0xb0, 18), validatorsOf(0xa1, 2))
	list[318].Credentials[0], list[319].Status = 0, "active_exiting"
	sh, keys := withChainValidators(t, list)
	file := filepath.Join(t.TempDir(), "plan.json")
	line := "pq plan --pool default --consolidate --out " + file
	sh.rejects(t, line, ExitFailure, "cannot check whether a withdrawal address is a contract")
	require.NoFileExists(t, file)

	text := sh.prints(t, line+" --allow-contracts")
	for _, want := range []string{
		`(?s)\(bls-credentials\).*Change them.*index:318.*\(exiting\).*index:319`,
		`318 validators +A KEY EACH +--consolidate \(this plan\)`,
		`keys to build +318 +3\n`,
		`build time here +\d+ \w+ +\d+ \w+\n`,
		`disk on each member +3.9 GiB +38 MiB\n`,
		`gas, at most +204.4 million \(0.2045 ETH at 1 gwei\) +185.6 million`,
		`a consolidation cannot be undone`,
		`Next: keysteward pq build .*plan.json'?\n$`,
	} {
		require.Regexp(t, want, text)
	}
	plan, err := pqfile.ReadPlan(file)
	require.NoError(t, err)
	require.Len(t, plan.Entries, 318)
	require.Equal(t, pqfile.Entry{Pubkey: keys[300], Account: 300, SweepThreshold: 577, EffectiveBalance: 32},
		plan.Entries[2])
	require.Equal(t, pqfile.Entry{Pubkey: keys[317], Target: &keys[300], EffectiveBalance: 32}, plan.Entries[317])

	again := sh.run(t, strings.Fields(line+" --allow-contracts --quiet")...)
	require.Equal(t, ExitOK, again.code, again.err)
	require.Empty(t, again.out)
	require.Contains(t, again.err, "1 validator cannot take part (bls-credentials)")
	sh.rejects(t, "pq plan --pool default --out "+file, ExitFailure, "exists and differs from the new plan")
	kept, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, plan.Encode(), kept)
}

func TestPQPlanTakesListsOfKeys(t *testing.T) {
	t.Parallel()
	list := validatorsOf(1, 4)
	list[3].Status = "active_slashed"
	sh, keys := withChainValidators(t, list)
	got := sh.run(t, "pq", "plan", "-o", "json", "index:2", "--keys-file", writeFile(t, keys[0].String()))
	var result wire.PQPlanResult
	require.NoError(t, json.Unmarshal([]byte(got.out), &result), got.err)
	require.Equal(t, []wire.PQPlanEntry{
		{Pubkey: keys[0].String(), EffectiveBalance: 32}, {Pubkey: keys[2].String(), Account: 2, EffectiveBalance: 32},
	}, result.Plan.Entries)
	require.Contains(t, got.err, "No file was written")
	require.NotContains(t, got.err, "cannot be undone")

	file := filepath.Join(t.TempDir(), "plan.json")
	got = sh.run(t, "pq", "plan", "index:3", "--out", file)
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.out, "(slashed)")
	require.NoFileExists(t, file)

	sh.rejects(t, "pq plan", ExitUsage, "needs a public key or --pool")
	sh.rejects(t, "pq plan --pool default --target-eth 2048", ExitUsage, "need --consolidate")
	sh.rejects(t, "pq plan --pool default --consolidate --target-eth 0", ExitUsage, "expected 32 to 8192")
	sh.rejects(t, "pq plan --pool other", ExitFailure, `pool "other" does not exist`)
}

// BenchmarkPQPlan measures the command and the server together. The beacon node costs nothing here.
func BenchmarkPQPlan(b *testing.B) {
	sh, keys := withChainValidators(b, slices.Concat(validatorsOf(1, 90_000), validatorsOf(2, 10_000)))
	var list []byte
	for _, key := range keys {
		list = append(append(list, key.String()...), '\n')
	}
	listFile := filepath.Join(b.TempDir(), "keys.txt")
	require.NoError(b, os.WriteFile(listFile, list, 0o600))
	for _, selection := range [][]string{{"--pool", "default"}, {"--keys-file", listFile}} {
		b.Run(selection[0][2:], func(b *testing.B) {
			for b.Loop() {
				file := filepath.Join(b.TempDir(), "plan.json")
				line := []string{"pq", "plan", "--consolidate", "--allow-contracts", "--out", file}
				got := sh.run(b, append(line, selection...)...)
				require.Contains(b, got.out, "100000 validators", got.err)
			}
		})
	}
}
