package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// keyOfSeed returns a key whose place in the list and validator index both differ from its index of
// the seed.
func keyOfSeed(index int64) wire.Key {
	key := keyWith(fmt.Sprintf("a%03d", 999-index), 1000+index)
	key.Index = index
	key.Path = validator.SigningPath(uint64(index))
	return key
}

func TestKeysAreNamedByRangesOfTheSeed(t *testing.T) {
	t.Parallel()
	imported := keyWith("b2", 7)
	sh, retire := indexed(t, keyOfSeed(70), keyOfSeed(66), keyOfSeed(65), keyOfSeed(64), imported)
	want := []string{keyOfSeed(64).Pubkey, keyOfSeed(65).Pubkey, keyOfSeed(66).Pubkey}
	for _, list := range []string{
		"seed:64-66", "seed:64 SEED:65-66", "seed:64-65,seed:64-66,seed:65-66", `["seed:64-65", "index:1066"]`,
		"seed:64 seed:65 index:1066",
	} {
		retired, got := retire("", list)
		require.Equal(t, want, retired, got.err)
		retired, got = retire(list, "-")
		require.Equal(t, want, retired, got.err)
	}
	retired, got := retire("", "seed:64-65", "1066")
	require.Equal(t, want, retired, got.err)
	retired, got = retire("1064\nseed:65-66\n", "-")
	require.Equal(t, want, retired, got.err)
	for _, saved := range texttest.Forms(t, "# team b\n- seed:64-65\n- seed:66\n") {
		retired, got := retire("", "--keys-file", writeFile(t, saved))
		require.Equal(t, want, retired, got.err)
	}
	for list, wantText := range map[string]string{
		"seed:66-64":         "is reversed: write seed:64-66",
		"seed:64-70":         "no key of the cluster has the seed index 67",
		"seed:70-4294967295": "has the seed index 71",
		"seed:0":             "has the seed index 0",
		"seed:4294967296":    "write seed:64 or seed:64-127",
		"seed: 64":           "write seed:64 or seed:64-127",
		"seed:64-":           "write seed:64 or seed:64-127",
		"seed:64,100":        "could be one validator index or several",
		"7 seed:64":          "has public keys and numbers",
	} {
		retired, got := retire(list, "-")
		require.Contains(t, got.err, wantText, list)
		require.Empty(t, retired, list)
	}
	require.Contains(t, sh.prints(t, "keys show seed:65"), want[1])
	sh.rejects(t, "keys show seed:64-66", ExitUsage, "takes one public key here, but seed:64-66 names 3")
	sh.rejects(t, "deposits consolidate seed:64 --into index:1064", ExitUsage, "--into names the same key")
	sh.rejects(t, "deposits consolidate index:1064 --into seed:64", ExitUsage, "--into names the same key")
}

func TestMalformedSeedRangeIsRefused(t *testing.T) {
	t.Parallel()
	sh, retire := indexed(t, keyOfSeed(64), keyOfSeed(65), keyOfSeed(66))
	for _, list := range []string{
		"seed:64 - 1066", "seed:64 - seed:66", "seed:64 -1066", "seed:64- 1066", "seed:64 1066",
		"seed:64\n1066", "seed:64\n- 1066",
		"seed:64 – 1066", "seed:64 to seed:66", "seed:64 .. 1066", "seed:64..66", "seed:64–66",
		"seed:64-seed:66", "seed 64-66",
		"seed=64-66", "seed64-66", "64-66", "64..66", "64—66", "64:66", "[64-66]", "{64..66}",
		"1064 - 1066", "1064- 1066", "index:1064-1066", "index:1064 - index:1066",
	} {
		for form, args := range map[string][]string{
			"arguments": strings.Fields(list), "one argument": {list}, "file": {"--keys-file", writeFile(t, list)},
		} {
			retired, got := retire("", args...)
			require.Equal(t, ExitUsage, got.code, "%q as %s: %s", list, form, got.err)
			require.Contains(t, got.err, "seed:64-127", "%q as %s", list, form)
			require.Empty(t, retired, "%q as %s", list, form)
		}
	}
	sh.rejects(t, "keys show 64-66", ExitUsage, "seed:64-127")
	for _, args := range [][]string{
		{"seed:64", "seed:65", "-"},
		{"-", "seed:64", "seed:65"},
		{keyOfSeed(64).Pubkey, "-", "seed:65"},
	} {
		retired, got := retire("seed:66", args...)
		require.Len(t, retired, 3, "this dash is standard input: %s", got.err)
	}
}

func TestTableWithoutTheColumnPubkeyIsExplained(t *testing.T) {
	t.Parallel()
	key := keyWith("a1", 7)
	_, retire := indexed(t, key)
	for _, table := range []string{
		"public_key,state\n" + key.Pubkey + ",free",
		"Our keys\npubkey,state\n" + key.Pubkey + ",free", key.Pubkey + ";free",
		"\n# saved today\naddress\n" + key.Pubkey,
	} {
		retired, got := retire(table, "-")
		require.Equal(t, ExitUsage, got.code)
		require.Contains(t, got.err, "nor a header with the column pubkey")
		require.Empty(t, retired)
	}
}

// interruptingReader ends the command's context when the command reads from it.
type interruptingReader struct {
	io.Reader

	interrupt context.CancelFunc
}

func (r interruptingReader) Read(p []byte) (int, error) {
	r.interrupt()
	return r.Reader.Read(p)
}

func TestReadingAListOfKeysEndsWithTheCommand(t *testing.T) {
	t.Parallel()
	silent, writer := io.Pipe()
	t.Cleanup(func() { require.NoError(t, writer.Close()) })
	// The command would report the last line if it went on to the end of the list.
	for _, list := range []io.Reader{strings.NewReader(strings.Repeat("7\n", 1000) + "0xnothing"), silent} {
		ctx, interrupt := context.WithCancel(t.Context())
		var stderr bytes.Buffer
		code := Execute(ctx, []string{"keys", "retire", "--reason", "x", "-"},
			interruptingReader{list, interrupt}, io.Discard, &stderr)
		interrupt()
		require.Equal(t, ExitFailure, code)
		require.Contains(t, stderr.String(), "read the list of keys: interrupted")
	}
}

func TestInitWarnsIfGenesisValidatorsCannotBeSeen(t *testing.T) {
	t.Parallel()
	for _, unseen := range []bool{true, false} {
		cluster := clienttest.Start(t, 1)
		status := wire.SeedStatus{
			ClusterID:     "c",
			Installed:     true,
			Fingerprint:   fingerprint(t, words, ""),
			GenesisUnseen: unseen,
		}
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Content-Type", "application/json")
			return json.NewEncoder(w).Encode(status) == nil
		}
		got := at(cluster).run(t, "init", "--mnemonic-file", writeFile(t, words))
		require.Zero(t, got.code, got.err)
		require.Equal(t, unseen, strings.Contains(got.err, "cannot see genesis validators"), got.err)
	}
}

func TestRetiredKeysWithoutAPoolArePointedOut(t *testing.T) {
	t.Parallel()
	key := keyOfSeed(64)
	key.Pool = "(none)"
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
		clienttest.Answer(w, wire.KeyResults{Results: []wire.KeyResult{{Pubkey: key.Pubkey, Key: key}}})
		return true
	}
	got := at(cluster).run(t, "keys", "retire", "--reason", "x", key.Pubkey)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.err, "keysteward keys move")
}
