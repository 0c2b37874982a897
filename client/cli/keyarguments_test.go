package cli

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestEveryCommandWithKeysTakesAFile(t *testing.T) {
	t.Parallel()
	n := 0
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if strings.Contains(cmd.Use, "PUBLICKEY") {
			n++
			require.NotNil(t, cmd.Flags().Lookup(keyarg.FlagKeysFile), cmd.CommandPath())
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRootCommand((&kit.App{})))
	require.GreaterOrEqual(t, n, 11)
}

// indexed returns a cluster that lists these keys, and a function that runs keys retire and returns
// the keys that it tried to retire. The cluster ignores all filters, and sends every key.
func indexed(t *testing.T, keys ...wire.Key) (shell, func(stdin string, args ...string) ([]string, said)) {
	t.Helper()
	cluster := clienttest.Start(t, 1)
	var mu sync.Mutex
	var retired []string
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		var answer any = wire.KeyPage{Keys: keys}
		switch parts := strings.Split(r.URL.Path, "/"); {
		case r.URL.Path == "/v1/keys/retire":
			var body wire.Retirements
			_ = json.NewDecoder(r.Body).Decode(&body)
			mu.Lock()
			defer mu.Unlock()
			retired = append(retired, body.Pubkeys...)
			answer = wire.KeyResults{Results: kit.Each(body.Pubkeys, func(pubkey string) wire.KeyResult {
				return wire.KeyResult{Pubkey: pubkey, Key: wire.Key{Pubkey: pubkey, State: wire.KeyStateRetired}}
			})}
		case len(parts) > 3 && parts[3] != "lookup":
			answer = wire.Key{Pubkey: parts[3], State: wire.KeyStateRetired}
		}
		w.Header().Set("Content-Type", "application/json")
		return json.NewEncoder(w).Encode(answer) == nil
	}
	return at(cluster), func(stdin string, args ...string) ([]string, said) {
		sh := at(cluster)
		sh.stdin = strings.NewReader(stdin)
		got := sh.run(t, slices.Concat([]string{"keys", "retire", "--reason", "x"}, args)...)
		mu.Lock()
		defer mu.Unlock()
		tried := retired
		retired = nil
		return tried, got
	}
}

func keyWith(digits string, validatorIndex int64) wire.Key {
	return wire.Key{Pubkey: "0x" + digits + strings.Repeat("e", 96-len(digits)), ValidatorIndex: &validatorIndex}
}

func TestListsOfKeys(t *testing.T) {
	t.Parallel()
	one := keyWith("a1", 250850)
	two := keyWith("b2", 7)
	a := one.Pubkey
	b := two.Pubkey
	_, retire := indexed(t, one, two)
	takes := func(stdin string, args ...string) {
		t.Helper()
		retired, got := retire(stdin, args...)
		require.Zero(t, got.code, "%q %q: %s", args, stdin, got.err)
		require.Equal(t, []string{a, b}, retired, "%q %q", args, stdin)
	}
	for _, list := range []string{
		a + "\r\n" + b + "\r\n", "\ufeff" + a + "\n" + b, a + "," + b + ",", a + "; " + b + " " + a,
		`["` + a + `", "` + b + `"]`,
		strings.ToUpper(a) + "\t" + b[2:], "250850\n7\n", "250850,7", "[250850,7]", "index:250850\n" + b,
	} {
		// as $(cat FILE)
		takes("", strings.FieldsFunc(list, func(r rune) bool { return r == ' ' || r == '\n' })...)
		takes(list, "-")
	}
	for _, saved := range texttest.Forms(t, "# of a customer\n- "+a+"\n\n7 # the second\n") {
		takes("", "--keys-file", writeFile(t, saved))
	}
	for _, table := range []string{
		"pubkey,state,validator_index\n" + a + ",assigned,8\n" + b + ",free,\n",
		"sep=;\nnote;Pubkey\n\"x;\ny\";" + a + "\n;\n#2;" + b, "pubkey\tpod\n" + a + "\tweb\n" + b,
	} {
		takes(table, "-")
	}
	secret := strings.Repeat("5c", 32)
	for list, wantText := range map[string]string{
		"":                     "the list of keys is empty",
		a + "\n" + secret:      "line 2: malformed BLS public key: expected 96 hexadecimal digits, got 64",
		a + "," + b[:50] + "o": "line 1, item 2: malformed BLS public key: character 51 is not",
		a[:20]:                 "give all of its digits",
		"pubkey,pod\n":         "the list of keys is empty",
		"pubkey,pod\n7,web":    "line 2, column pubkey: malformed",
		"pod,pubkey\nweb":      "line 2, column pubkey: malformed",
		"pubkey\n" + secret:    "line 2, column pubkey: malformed",
		"007":                  "give all of its digits",
		"7," + a:               "has public keys and numbers",
		"250,850":              "could be one validator index or several",
		"250'850":              "could be one validator index or several",
		"7\n8":                 "no key of the cluster has the validator index 8",
	} {
		retired, got := retire(list, "--keys-file", "-")
		require.NotZero(t, got.code, list)
		require.Contains(t, got.err, wantText)
		require.NotContains(t, got.err, secret[:8])
		require.Empty(t, retired, list)
	}
}

func TestNumberIsNeverTakenForAnotherKey(t *testing.T) {
	t.Parallel()
	begins := keyWith("81239", 3)
	withIndex := keyWith("a1", 8123)
	derived := keyWith("b2", 900)
	derived.Index = 3
	derived.Path = "m/12381/3600/3/0/0"
	sh, retire := indexed(t, begins, withIndex, derived)
	for number, wantText := range map[string]string{
		"8123":  "and the beginning of " + begins.Pubkey,
		"3":     "and the derivation index of " + derived.Pubkey,
		"81239": "no key of the cluster has the validator index",
	} {
		retired, got := retire("", number)
		require.Contains(t, got.err, wantText)
		require.Empty(t, retired)
	}
	retired, _ := retire("", "index:8123", "index:3")
	require.Equal(t, []string{withIndex.Pubkey, begins.Pubkey}, retired)

	sh.rejects(t, "keys show 8123", ExitFailure, "write index:8123")
	for name, key := range map[string]wire.Key{"81239": begins, "0x8123": begins, "900": derived, "3": begins} {
		require.Contains(t, sh.prints(t, "keys show "+name), key.Pubkey, name)
	}
	sh.rejects(t, "deposits top-up 900,index:3 --amount-eth 1", ExitUsage, "takes one public key, got 2")
	sh.rejects(t, "deposits consolidate "+derived.Pubkey+" --into 900", ExitUsage, "--into names the same key")
}
