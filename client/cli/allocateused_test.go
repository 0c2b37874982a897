package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

const sqliteHeader = "SQLite format 3\x00"

// clientFiles has what each client adds to its folder: always, with keystores, and when the proxy has imported a key. Nimbus's
// remote keystore is from a run, and the others are modeled on the clients' sources. DIGITS is a public key without 0x.
var clientFiles = map[string]struct{ always, keystores, remote map[string]string }{
	"lighthouse": {
		always: map[string]string{
			"validators/slashing_protection.sqlite": sqliteHeader,
			"validators/api-token.txt":              "token",
			"validators/logs/validator.log":         "INFO voting_pubkey: 0xDIGITS",
			"validators/validator_key_cache.json":   `{"crypto":{"kdf":{},"checksum":{},"cipher":{"message":""}},"uuids":[]}`,
		},
		keystores: map[string]string{"validators/0xDIGITS/voting-keystore.json.lock": ""},
		remote: map[string]string{"validators/validator_definitions.yml": "---\n- enabled: true\n  voting_public_key: 0xDIGITS\n" +
			"  description: Added by remotekey API\n  type: web3signer\n  url: http://127.0.0.1:9000\n"},
	},
	"nimbus": {
		always: map[string]string{
			"validators/slashing_protection.sqlite3":          sqliteHeader,
			"validators/slashing_protection.sqlite3-wal":      "",
			"validators/0xDIGITS/suggested_fee_recipient.hex": fees,
			"validators/0xDIGITS/suggested_gas_limit.json":    "50000000",
		},
		remote: map[string]string{"validators/0xDIGITS/remote_keystore.json": `{"version":2,"pubkey":"0xDIGITS",` +
			`"remotes":[{"url":"http://127.0.0.1:9000","id":0,"pubkey":"DIGITS"}],"threshold":0,"type":"web3signer"}`},
	},
	"lodestar": {
		always:    map[string]string{"validator-db/LOCK": "", "proposerConfigs/0xDIGITS": `{"feeRecipient":"` + fees + `"}`},
		keystores: map[string]string{"keystores/0xDIGITS/voting-keystore.json.lock": ""},
		remote:    map[string]string{"remoteKeys/0xDIGITS": `{"pubkey":"0xDIGITS","url":"http://127.0.0.1:9000","readonly":false}`},
	},
	"teku": {
		keystores: map[string]string{"0xDIGITS.json.lock": "1"},
		remote: map[string]string{
			"validator/slashprotection/DIGITS.yml":           "---\nlastSignedBlockSlot: 1\n",
			"validator/key-manager/remote/DIGITS.json":       `{"pubkey":"0xDIGITS","url":"http://127.0.0.1:9000"}`,
			"validator/key-manager/api-proposer-config.json": `{"0xDIGITS":{"fee_recipient":"` + fees + `"}}`,
		},
	},
	"prysm": {always: map[string]string{"wallet/auth-token": "token", "wallet/direct/validator.db": "\x00\x00"}},
}

func TestAllocateWorksWhereTheClientHasRun(t *testing.T) {
	t.Parallel()
	for layout, left := range clientFiles {
		for flag, own := range map[string]map[string]string{"--remote-signer=false": left.keystores, "--remote-signer": left.remote} {
			t.Run(layout+flag, func(t *testing.T) {
				t.Parallel()
				cluster := clienttest.Start(t, 1)
				cluster.RaiseFeatureLevel()
				dir := t.TempDir()
				got := at(cluster).run(t, allocateArgs(dir, "a", "1", layout, flag)...)
				require.Zero(t, got.code, got.err)
				fill := strings.NewReplacer("DIGITS", cluster.Key(0).PublicKey().String()[2:]).Replace
				var paths []string
				for _, group := range []map[string]string{left.always, own} {
					for name, text := range group {
						path := filepath.Join(dir, fill(name))
						require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
						require.NoError(t, os.WriteFile(path, []byte(fill(text)), 0o600))
						paths = append(paths, path)
					}
				}
				got = at(cluster).run(t, allocateArgs(dir, "a", "2", layout, flag)...)
				require.Zero(t, got.code, got.err)
				for _, path := range paths {
					require.FileExists(t, path)
				}
			})
		}
	}
}

func TestAllocateIsUpToDateOnlyIfItChangedNothing(t *testing.T) {
	t.Parallel()
	for _, layout := range []string{"lighthouse", "nimbus", "lodestar"} {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			cluster, sh := withPool(t)
			key := paidKeys(t, cluster, 1)[0]
			dir := t.TempDir()
			allocate := func() string { return sh.run(t, allocateArgs(dir, "a", "1", layout, "--pool=acme")...).out }
			require.Contains(t, allocate(), "1 keystore written")
			sh.prints(t, applyPool(t, fees, owner))
			require.Contains(t, allocate(), "the pool's fee recipient and gas limit written")
			require.NoError(t, os.Chmod(filepath.Join(dir, "secrets", key), 0o660))
			require.Contains(t, allocate(), "files repaired")
			require.Contains(t, allocate(), "is up to date")
		})
	}
}
