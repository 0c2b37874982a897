package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// onOffers lets change see the server's answers with deposit data.
func onOffers(t *testing.T, cluster *clienttest.Cluster, change func(*wire.DepositDataPage)) {
	t.Helper()
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		if !strings.HasSuffix(r.URL.Path, "/offers") {
			return false
		}
		answer := httptest.NewRecorder()
		cluster.Serve(node, answer, r)
		var page wire.DepositDataPage
		_ = json.Unmarshal(answer.Body.Bytes(), &page) // the command refuses an empty page
		change(&page)
		clienttest.Answer(w, page)
		return true
	}
}

func contentOf(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return string(text)
}

func TestGenerateContinuesAfterALostAnswer(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	out := filepath.Join(t.TempDir(), "deposit_data.json")
	line := "keys generate --pool acme --count 251 --out " + out
	sh.rejects(t, line+" --amount-eth 33", ExitFailure, "amountGwei")
	require.NoFileExists(t, out+".batch", "a refused request must not bind the next one")

	interrupted := sh
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupted.ctx = ctx
	onOffers(t, cluster, func(*wire.DepositDataPage) { cancel() })
	require.NotZero(t, interrupted.run(t, strings.Fields(line)...).code)
	require.NoFileExists(t, out)
	sh.rejects(t, line+" --amount-eth 1", ExitFailure, "interrupted command with --pool acme --count 251:")

	sh.prints(t, line)
	require.NoFileExists(t, out+".batch")
	var entries []struct {
		Credentials string `json:"withdrawal_credentials"`
	}
	file := contentOf(t, out)
	require.NoError(t, json.Unmarshal([]byte(file), &entries))
	require.Len(t, entries, 251)
	require.Equal(t, "01"+zeros(22)+owner[2:], entries[250].Credentials)
	sh.rejects(t, line, ExitFailure, "exists: nothing was generated")
	require.Regexp(t, `keys +offered 251\n`, sh.prints(t, "pools get acme"))
	require.Equal(t, file, sh.prints(t, "deposits export --pool acme"))
}

func TestGenerateWritesNothingThatItCannotVerify(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*wire.DepositDataPage){
		"invalid deposit signature": func(p *wire.DepositDataPage) {
			p.Deposits[0].Signature = p.Deposits[1].Signature
		},
		"has credentials 0x01": func(p *wire.DepositDataPage) {
			p.Deposits[1].WithdrawalCredentials = "0x01" + zeros(22) + fees[2:]
		},
		"and 1000000000 gwei":   func(p *wire.DepositDataPage) { p.Deposits[1].AmountGwei = 1e9 },
		"more than one deposit": func(p *wire.DepositDataPage) { p.Deposits[1] = p.Deposits[0] },
		"for 1 key, expected 2": func(p *wire.DepositDataPage) { p.Deposits = p.Deposits[:1] },
	} {
		cluster, sh := withPool(t)
		onOffers(t, cluster, change)
		out := filepath.Join(t.TempDir(), "data.json")
		sh.rejects(t, "keys generate --pool acme --count 2 --out "+out, ExitFailure, want)
		require.NoFileExists(t, out)
	}
}

func TestEarlierFilesAreRegistered(t *testing.T) {
	t.Parallel()
	_, lost := withPool(t)
	dir := t.TempDir()
	first := filepath.Join(dir, "1.json")
	second := filepath.Join(dir, "2.json")
	lost.prints(t, "keys generate --pool acme --count 2 --out "+first)
	lost.prints(t, "keys generate --pool acme --count 1 --amount-eth 1 --out "+second)

	_, sh := withPool(t, 0) // with the same seed
	line := "keys generate --pool acme --count 1 --out " + filepath.Join(dir, "3.json")
	sh.rejects(t, line, ExitFailure, "or with --no-earlier-files")
	sh.prints(t, applyPool(t, "acme", "other", owner, fees))
	sh.rejects(t, "keys register --pool other "+first, ExitFailure, "nothing was registered")
	sh.rejects(t, "keys register --pool acme "+writeFile(t, `[{"pubkey":"00"}]`), ExitUsage, "entry 1: expected")
	for _, text := range texttest.Forms(t, strings.Trim(contentOf(t, first), "\n")) {
		sh.prints(t, "keys register --pool acme "+writeFile(t, text))
	}
	sh.rejects(t, line, ExitFailure, "offers-unknown")
	sh.prints(t, line+" --earlier "+writeFile(t, strings.Trim(contentOf(t, second), "[]")))

	all := contentOf(t, first) + contentOf(t, second) + contentOf(t, filepath.Join(dir, "3.json"))
	require.Equal(t, strings.ReplaceAll(all, "][", ", "), sh.prints(t, "deposits export --pool acme"))
}
