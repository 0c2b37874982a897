package cli

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const izarWarning = "warning: " + validator.IzarWarning + "\n"

func TestDepositDataForMainnetWarnsOfIzar(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--network mainnet":                          izarWarning,
		"--network mainnet --quiet":                  izarWarning,
		"--network custom --fork-version 0x00000000": izarWarning,
		"--network hoodi":                            "",
	} {
		got := shell{}.run(t, depositArgs(t, strings.Fields(flags+" --withdrawal-address "+owner)...)...)
		require.Zero(t, got.code, got.err)
		require.Equal(t, want, got.err, flags)
		require.True(t, json.Valid([]byte(got.out)), got.out)
	}
}

func TestOfferedKeysForMainnetWarnOfIzar(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	generate := func() said {
		out := filepath.Join(t.TempDir(), "deposit_data.json")
		return sh.run(t, "keys", "generate", "--pool", "acme", "--count", "1", "--out", out)
	}
	got := generate()
	require.Zero(t, got.code, got.err)
	require.NotContains(t, got.err, "Izar")

	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 1))
	require.NoError(t, err)
	to, err := validator.ParseAddress(owner)
	require.NoError(t, err)
	d, err := validator.SignDeposit(secret, validator.AddressCredentials(to), validator.ActivationGwei, [4]byte{})
	require.NoError(t, err)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/offers") && !strings.HasSuffix(r.URL.Path, "/deposit-data") {
			return false
		}
		clienttest.Answer(w, wire.DepositDataPage{
			Network: "mainnet", ForkVersion: "0x00000000",
			Deposits: []wire.DepositData{{
				Pubkey: d.PublicKey.String(), WithdrawalCredentials: d.Credentials.String(),
				AmountGwei: int64(validator.ActivationGwei), Signature: d.Signature.String(),
			}},
		})
		return true
	}
	for _, got := range []said{generate(), sh.run(t, "deposits", "export", "--pool", "acme")} {
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.err, izarWarning)
		require.NotContains(t, got.out, validator.IzarWarning)
	}
}

func TestTopUpForAMainnetWalletWarnsOfIzar(t *testing.T) {
	t.Parallel()
	cluster, key := staking(t)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/stake-preview" {
			return false
		}
		clienttest.Answer(w, wire.StakePreview{Transaction: wire.WalletTransaction{ChainID: "0x1"}})
		return true
	}
	got := at(cluster).run(t, "deposits", "top-up", key, "--amount-eth", "8", "--print")
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, izarWarning)
	require.True(t, json.Valid([]byte(got.out)), got.out)
	require.NotContains(t, at(cluster).run(t, "deposits", "withdraw", key, "--exit", "--print").err, "Izar")
}
