package remotekeys

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const signer = "http://127.0.0.1:9000"

func key(n byte) validator.PublicKey { return validator.PublicKey{n} }

func read(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(data)
}

func TestKeyListFormatsOfAllClients(t *testing.T) {
	t.Parallel()
	one := key(1).String()
	two := key(2).String()
	external := "validators-external-signer-url: " + signer +
		"\nvalidators-external-signer-public-keys:\n  - \"" + one + "\"\n  - \"" + two +
		"\"\n"
	for layout, want := range map[keystore.Layout]map[string]string{
		keystore.Lighthouse: {"validators/validator_definitions.yml": `- enabled: true
  voting_public_key: "` + one + `"
  type: web3signer
  url: ` + signer + `
- enabled: true
  voting_public_key: "` + two + `"
  type: web3signer
  url: ` + signer + "\n"},
		keystore.Teku:  {configFile: external},
		keystore.Prysm: {configFile: external},
		keystore.Lodestar: {
			configFile: "externalSigner.url: " + signer +
				"\nexternalSigner.pubkeys:\n  - \"" + one + "\"\n  - \"" + two + "\"\n",
		},
		keystore.Nimbus: {"validators/" + two + "/remote_keystore.json": `{
  "version": 3,
  "type": "web3signer",
  "pubkey": "` + two + `",
  "remote": "` + signer + `",
  "ignore_ssl_verification": false
}
`},
	} {
		t.Run(string(layout), func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "made")
			for range 2 {
				require.NoError(t, Write(dir, layout, signer, []validator.PublicKey{key(2), key(1)}))
				for name, text := range want {
					require.Equal(t, text, read(t, dir, name))
				}
			}
			require.NoError(t, Write(dir, layout, signer, []validator.PublicKey{key(2)}))
			err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
				require.NotContains(t, path, one)
				if err == nil && !entry.IsDir() {
					require.NotContains(t, read(t, "", path), one, "no longer assigned")
				}
				return err
			})
			require.NoError(t, err)
		})
	}
	require.Len(t, encoders, len(keystore.Layouts()))
}

func TestSettingsOfLighthouseStay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, Write(dir, keystore.Lighthouse, signer, []validator.PublicKey{key(1)}))
	path := filepath.Join(dir, lighthouseFile)
	address := "0x0000000000000000000000000000000000000001"
	require.NoError(t, os.WriteFile(path,
		[]byte("---\n"+read(t, dir, lighthouseFile)+"  suggested_fee_recipient: "+address+"\n"), 0o600))
	require.NoError(t, Write(dir, keystore.Lighthouse, "https://signer", []validator.PublicKey{key(1), key(2)}))
	text := read(t, dir, lighthouseFile)
	require.Equal(t, 1, strings.Count(text, "suggested_fee_recipient: "+address+"\n"))
	require.Equal(t, 2, strings.Count(text, "url: https://signer\n"))
}

func TestFolderWithKeystoresIsRejected(t *testing.T) {
	t.Parallel()
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 1))
	require.NoError(t, err)
	for _, layout := range keystore.Layouts() {
		t.Run(string(layout), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			_, err := keystore.Write(t.Context(), dir, layout, []keystore.Key{{Secret: secret}},
				keystore.Options{KDF: keystore.PBKDF2, Rand: rand.Reader})
			require.NoError(t, err)
			require.ErrorIs(t, Write(dir, layout, signer, []validator.PublicKey{key(1)}), ErrKeystores)
			require.NoError(t, os.Remove(filepath.Join(dir, keystore.ManifestFile)))
			require.ErrorIs(t, Check(dir), ErrKeystores, "of other programs")
		})
	}
	dir := t.TempDir()
	path := filepath.Join(dir, lighthouseFile)
	require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
	definition := "- enabled: true\n  voting_public_key: \"" + key(1).String() +
		"\"\n  type: local_keystore\n  voting_keystore_path: /elsewhere/keystore.json\n"
	require.NoError(t, os.WriteFile(path, []byte(definition), 0o600))
	require.ErrorIs(t, Check(dir), ErrKeystores)
	require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
	require.ErrorContains(t, Check(dir), "correct the file")
}

func TestOperatorSettingsAreKept(t *testing.T) {
	t.Parallel()
	nimbusKey := filepath.Join(nimbusFolder, key(1).String(), nimbusFile)
	for layout, c := range map[keystore.Layout]struct{ file, old, set string }{
		keystore.Lighthouse: {lighthouseFile, "enabled: true", "enabled: false # runs elsewhere"},
		keystore.Teku:       {configFile, "validators-", "# ours\nvalidators-graffiti: \"007\"\nvalidators-"},
		keystore.Prysm: {
			configFile, "validators-",
			"suggested-fee-recipient: 0x0000000000000000000000000000000000000001\nvalidators-",
		},
		keystore.Lodestar: {configFile, "externalSigner", "beaconNodes: ['http://beacon']\nexternalSigner"},
		keystore.Nimbus: {
			nimbusKey, `"type": "web3signer"`, "\"type\": \"verifying-web3signer\",\n  \"proven_block_properties\": []",
		},
	} {
		dir := t.TempDir()
		require.NoError(t, Write(dir, layout, signer, []validator.PublicKey{key(1), key(2)}))
		edited := "\ufeff" + strings.ReplaceAll(strings.Replace(read(t, dir, c.file), c.old, c.set, 1), "\n", "\r\n")
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.file), []byte(edited), 0o600))
		require.NoError(t, Write(dir, layout, "https://other", []validator.PublicKey{key(1), key(3)}))
		text := read(t, dir, c.file)
		require.Contains(t, text, c.set, layout)
		require.Contains(t, text, "https://other", layout)
		require.NotContains(t, text, signer, layout)
		require.NotContains(t, text, key(2).String(), layout)
	}
}
