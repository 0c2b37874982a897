package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const address = "0x00000000219ab540356cBB839Cbe05303d7705Fa"

func depositArgs(t *testing.T, more ...string) []string {
	t.Helper()
	return append([]string{
		"deposit-data", "--mnemonic-file", writeFile(t, words), "--network", "hoodi", "--count", "1",
	}, more...)
}

// Package validator checks the golden file with a second implementation. It contains the output of
// three runs, one for each kind of credentials.
func TestDepositDataMatchesGoldenFile(t *testing.T) {
	t.Parallel()
	runs := [][]string{
		{"--start", "0", "--bls-withdrawal"},
		{"--start", "1", "--withdrawal-address", address},
		{"--start", "2", "--withdrawal-address", address, "--compounding", "--amount-gwei", "2048000000000"},
	}
	var entries []string
	for _, args := range runs {
		got := shell{}.run(t, depositArgs(t, args...)...)
		require.Zero(t, got.code, got.err)
		// The reference file has the deposit contract as its withdrawal address.
		require.Equal(t, slices.Contains(args, address),
			strings.Contains(got.err, "warning: do not pay the deposits in this file"), got.err)
		require.Equal(t, slices.Contains(args, "--bls-withdrawal"), strings.Contains(got.err, "is burned"), got.err)
		entries = append(entries, strings.TrimSuffix(strings.TrimPrefix(got.out, "["), "]"))
	}
	want, err := os.ReadFile("../../node/ethereum/validator/testdata/deposit_data.json")
	require.NoError(t, err)
	require.Equal(t, string(want), "["+strings.Join(entries, ", ")+"]")
}

func TestDepositDataForManyKeys(t *testing.T) {
	t.Parallel()
	args := []string{
		"deposit-data", "--mnemonic-file", writeFile(t, words), "--mnemonic-passphrase-file", writeFile(t, "secret\n"),
		"--network", "mainnet", "--start", "4294967276", "--count", "20", "--withdrawal-address", address,
	}
	got := shell{}.run(t, args...)
	require.Zero(t, got.code, got.err)
	var entries []struct {
		PublicKey string `json:"pubkey"`
		Amount    uint64 `json:"amount"`
	}
	require.NoError(t, json.Unmarshal([]byte(got.out), &entries))
	require.Len(t, entries, 20)
	mnemonic, err := validator.ParseMnemonic(words)
	require.NoError(t, err)
	seed := mnemonic.Seed("secret")
	for i, entry := range entries {
		key, err := seed.SigningKey(4294967276 + uint64(i))
		require.NoError(t, err)
		require.Equal(t, key.PublicKey().String(), "0x"+entry.PublicKey)
		require.Equal(t, validator.ActivationGwei, entry.Amount)
	}

	file := filepath.Join(t.TempDir(), "deposit_data.json")
	onTerminal := shell{terminal: true}.run(t, append(args, "--output-file", file)...)
	require.Zero(t, onTerminal.code, onTerminal.err)
	require.Empty(t, onTerminal.out)
	written, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, got.out, string(written))
	again := shell{}.run(t, append(args, "--output-file", file)...)
	require.Equal(t, ExitFailure, again.code)
	require.Contains(t, again.err, "file exists")
}

func TestDepositDataErrors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		args     []string
		wantText string
	}{
		{"no credentials", nil, "who can withdraw the stake"},
		{"two credentials", []string{
			"--bls-withdrawal", "--withdrawal-address", address,
		}, "give --withdrawal-address or"},
		{"compounding to a BLS key", []string{"--bls-withdrawal", "--compounding"}, "needs --withdrawal-address"},
		{"mistyped address", []string{"--withdrawal-address", strings.Replace(address, "BB", "Bb", 1)}, "EIP-55"},
		{"zero address", []string{"--withdrawal-address", "0x" + strings.Repeat("0", 40)}, "zero address"},
		{"too much", []string{"--withdrawal-address", address, "--amount-gwei", "32000000001"}, "out of range"},
		{"too little", []string{"--bls-withdrawal", "--amount-gwei", "999999999"}, "out of range"},
		{"negative amount", []string{"--bls-withdrawal", "--amount-gwei", "-1"}, "--amount-gwei"},
		{"no count", []string{"--bls-withdrawal", "--count", "0"}, "--count"},
		{"huge count", []string{"--bls-withdrawal", "--count", "100001"}, "must be 1 to 100000"},
		{"beyond the last index", []string{"--bls-withdrawal", "--start", "4294967296"}, "last index"},
		{"overflow", []string{"--bls-withdrawal", "--start", "18446744073709551615", "--count", "2"}, "last index"},
		{"network", []string{"--bls-withdrawal", "--network", "moon"}, "must be one of mainnet"},
	}
	for _, test := range tests {
		got := shell{}.run(t, depositArgs(t, test.args...)...)
		require.Equal(t, ExitUsage, got.code, "%s: %s", test.name, got.err)
		require.Contains(t, got.err, test.wantText, test.name)
		require.Empty(t, got.out)
	}
	got := shell{}.run(t, "deposit-data", "--network", "hoodi")
	require.Equal(t, ExitUsage, got.code)
	require.Contains(t, got.err, "--mnemonic-file is required")
}

func TestDepositDataForCustomNetwork(t *testing.T) {
	t.Parallel()
	run := func(more ...string) said {
		return shell{}.run(t, depositArgs(t, append(more, "--bls-withdrawal")...)...)
	}
	got := run("--network", "custom", "--fork-version", "0x10000910")
	require.Zero(t, got.code, got.err)
	require.Equal(t, strings.Replace(run().out, "hoodi", "custom", 1), got.out, "that is the fork version of hoodi")
	require.Empty(t, run("--network", "custom", "--fork-version", "0x10000038").err,
		"a private chain need not get the Heze fork")
	require.Contains(t, run("--network", "custom").err, "also give --fork-version")
	require.Contains(t, run("--fork-version", "0x10000038").err, "hoodi has fork version 0x10000910")
}
