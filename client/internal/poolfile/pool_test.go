package poolfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/internal/document"
	"github.com/keysteward/keysteward/client/internal/document/documenttest"
)

// parsePool reads a pool whose sixth line is given.
func parsePool(line string) (pool *Pool, err error) {
	text := "apiVersion: keysteward.io/v1\nkind: KeyPool\nmetadata: {name: a}\nspec:\n  payer: cluster\n  " +
		line + "\n"
	err = document.Read([]byte(text), func(doc document.Document) (err error) {
		pool, err = Decode(doc)
		return err
	})
	return pool, err
}

func FuzzDecode(f *testing.F) {
	f.Add("amountEth: 32 ETH")
	f.Add("builders: &a [{url: a, pubkeys: *a}]")
	f.Fuzz(func(t *testing.T, line string) {
		pool, err := parsePool(line)
		require.True(t, err != nil || pool.Metadata.Name != "")
	})
}

func TestValuesOfAPoolInEveryUsualSpelling(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want  wire.PoolSpec
		lines []string
	}{
		{wire.PoolSpec{AmountGwei: 32e9}, []string{
			"amountGwei: 32000000000", `amountGwei: "32000000000"`, "amountGwei: 32_000_000_000",
			"amountGwei: 32,000,000,000",
			"amountGwei: 32.000.000.000", "amountGwei: 32 000 000 000",
			"amountGwei: 32'000'000'000", "amountGwei: 3.2e+10", "amountGwei: 32E9",
			"amountGwei: 32000000000.0", "amountGwei: 0x773594000", "amountGwei: 32 ETH",
			"amountGwei: 32eth", "amountGwei: 32e9 gwei",
			"amountEth: 32", "amountEth: 32.000", `amountEth: "32 ETH"`,
		}},
		{wire.PoolSpec{AmountGwei: 1_100_000_001}, []string{"amountEth: 1.100000001"}},
		{wire.PoolSpec{GasLimit: 60e6}, []string{"gasLimit: 60M", "gasLimit: 6e+07", "gasLimit: +60000000"}},
		{
			wire.PoolSpec{Keystores: new(false)},
			[]string{"keystores: false", `keystores: "False"`, "keystores: no", "keystores: off"},
		},
		{wire.PoolSpec{Builders: &[]wire.Builder{}}, []string{"builders: []"}},
		{wire.PoolSpec{Builders: &[]wire.Builder{{URL: "https://a.example"}}}, []string{
			"builders: [https://a.example]", "builders: https://a.example", "builders: [{url: https://a.example}]",
		}},
		{wire.PoolSpec{Builders: &[]wire.Builder{{URL: "a", MaxExecutionPaymentGwei: 5e8}}}, []string{
			"builders: [{url: a, maxExecutionPaymentGwei: 0.5 ETH}]",
		}},
		{
			wire.PoolSpec{BuilderBoostFactor: new(int64(0))},
			[]string{"builderBoostFactor: 0", `builderBoostFactor: "0"`},
		},
		{
			wire.PoolSpec{MinBidGwei: 5e7},
			[]string{"minBidGwei: 0.05 ETH", "minBidGwei: 50_000_000", "minBidGwei: 5e16 wei"},
		},
		{
			wire.PoolSpec{BuilderBoostFactor: new(int64(Unlimited))},
			[]string{"builderBoostFactor: 18446744073709551615"},
		},
		{wire.PoolSpec{Compounding: true}, []string{"compounding: true", `compounding: "true"`, "compounding: Yes"}},
	} {
		c.want.Payer = wire.PoolSpecPayerPayerCluster
		c.want.Namespaces = []string{}
		for _, line := range c.lines {
			p, err := parsePool(line)
			require.NoError(t, err, line)
			require.Equal(t, c.want, p.Spec, line)
			require.Empty(t, p.Warnings, line)
		}
	}
}

func TestDoubtfulValuesOfAPoolAreRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"maxKeys: 0100", "maxKeys: 1.000", "maxKeys: 1.5", "maxKeys: 1,00", "maxKeys: 1e99",
		"maxKeys: 5 ETH", `maxKeys: ""`, "maxKeys: 1/2",
		"maxKeys: <no value>", "amountGwei: 32M", "amountEth: 1,000", "amountEth: 1.0000000001",
		"amountEth:", "amountEth: 0",
		"amountEth: 32\n  amountGwei: 32000000000", "keystores:", `keystores: ""`,
		"keystores: never", "keystores: [false]",
		"shared:", "shared: {}", "feeRecipient:", `feeRecipient: ""`, "feeRecipient: ~", "maxKeys:",
		"amountGwei:", "pauseOnSlashing:",
		"<<: {maxKeys: }", "builders: [{url: https://relay.example.org, pubkeys: []}]",
		"minBidGwei: unlimited", "minBidGwei: 18446744073709551615", "minBidGwei: 5 wei", "maxKeys: 1e9 wei",
		"builders: [{maxExecutionPaymentGwei: 1e19}]",
		"builders: [{maxExecutionPaymentGwei: none}]", `builders: [{maxExecutionPaymentGwei: ""}]`,
	} {
		_, err := parsePool(line)
		require.ErrorContains(t, err, "line 6: ", line)
	}
}

func TestEmptyCopiesDoNotEndSharing(t *testing.T) {
	t.Parallel()
	_, err := parsePool("shared: {copies: }")
	require.ErrorContains(t, err, "line 6: copies is empty")
}

func TestEmptyValueHasARuleForEveryPoolField(t *testing.T) {
	t.Parallel()
	documenttest.RequireDecisions[wire.PoolSpec](t, syntax, map[string]string{
		"spec": "builderBoostFactor builders " +
			"compounding gasLimit graffiti minBidGwei namespaces payer withdrawalAddress",
		"shared":   "groups keys",
		"builders": "authData maxExecutionPaymentGwei url",
	})
}

func TestEmptyFieldsOfAPoolGetAWarning(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"shared: {copies: 0}", "shared: {copies: 1, keys: }", "maxKeys: 0", "gasLimit: null",
		"compounding:", `graffiti: ""`,
	} {
		p, err := parsePool(line)
		require.NoError(t, err, line)
		require.Len(t, p.Warnings, 1, line)
		require.Contains(t, p.Warnings[0], "line 6: ")
	}
}

func TestUnlimitedCapInEveryUsualSpelling(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"unlimited", "Unlimited", "18446744073709551615", `"18446744073709551615"`,
		"0xffffffffffffffff", "1.8446744073709552e+19",
		"9223372036854775807", "9223372036854776000",
	} {
		p, err := parsePool("builders: [{url: a, maxExecutionPaymentGwei: " + text + "}]")
		require.NoError(t, err, text)
		require.Equal(t, &[]wire.Builder{{URL: "a", MaxExecutionPaymentGwei: 1<<63 - 1}}, p.Spec.Builders, text)
		require.Empty(t, p.Cautions, text)
	}
}

func TestOnlyAnOmittedCapGetsACaution(t *testing.T) {
	t.Parallel()
	p, err := parsePool(`builders: [https://0xab@a, {url: "https://b"}, {url: "https://c", maxExecutionPaymentGwei: ~},
    &d {url: "https://d", maxExecutionPaymentGwei: 0}, {<<: *d, url: "https://e"}]`)
	require.NoError(t, err)
	require.Len(t, p.Cautions, 1)
	require.Contains(t, p.Cautions[0], "line 6: maxExecutionPaymentGwei is missing for a, b, c, so")
}
