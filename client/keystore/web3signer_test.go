package keystore

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysThatWeb3SignerWouldNotLoadAreDisabled(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	raw := "type: file-raw\nprivateKey: 0x" + s.secret
	names := "type: file-keystore\nkeystoreFile: k.json\nkeystorePasswordFile: k.txt"
	vault := "type: hashicorp\nkeyPath: /v1/secret/data/k"
	for name, c := range map[string]struct {
		files    files
		disabled bool
	}{
		"capital ending":       {files{"a.YML": raw}, false},
		"renamed":              {files{"a.yaml.bak": raw}, true},
		"no ending":            {files{"a": raw}, true},
		"hidden":               {files{".a.yaml": raw}, true},
		"renamed in a zip":     {files{"a.zip": zipped(t, files{"a.yaml.off": raw})}, true},
		"in a zip":             {files{"a.zip": zipped(t, files{"a.yaml": raw})}, false},
		"in a subfolder":       {files{"v.yaml": vault, "off/a.yaml": raw}, true},
		"in a second folder":   {files{"one/v.yaml": vault, "two/a.yaml": raw}, false},
		"named keystore":       {files{"a.yaml": names, "k.json": s.keystore}, false},
		"named by a copy too":  {files{"a.bak": names, "a.yaml": names, "b.bak": names, "k.json": s.keystore}, false},
		"named only by a copy": {files{"a.yaml.bak": names, "k.json": s.keystore}, true},
		"unnamed keystore":     {files{"keys/v.yaml": vault, "store/k.json": s.keystore}, true},
		"keystores alone":      {files{"k.json": s.keystore}, false},
		"beside an account":    {files{"a.yaml": raw + "\nkeyType: SECP256K1", "k.json": s.keystore}, false},
		"named by Lighthouse": {
			files{"v.yaml": vault, "d.yml": "- voting_public_key: " + s.public, "k.json": s.keystore}, false,
		},
	} {
		all, err := Find(t.Context(), c.files.write(t), nil)
		require.NoError(t, err, name)
		require.Len(t, all.Found, 1, name)
		require.Equal(t, c.disabled, all.Found[0].Disabled, name)
	}
}

func TestPipeNameDisablesNoKey(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	fmt.Fprint(w, "type: file-raw\nprivateKey: 0x"+newSample(t, 0).secret)
	require.NoError(t, w.Close())
	all, err := Find(t.Context(), fmt.Sprintf("/dev/fd/%d", r.Fd()), nil)
	require.NoError(t, err)
	require.Len(t, all.Found, 1)
	require.False(t, all.Found[0].Disabled)
}

func TestSettingsThatPointToASecretsManagerSaySo(t *testing.T) {
	t.Parallel()
	for text, points := range map[string]bool{
		"eth2.azure-vault-enabled: true":                                  true,
		"\"eth2.gcp-secrets-enabled\" = true":                             true,
		"WEB3SIGNER_ETH2_AWS_SECRETS_ENABLED=TRUE":                        true,
		"web3signer eth2 --aws-secrets-enabled --network=hoodi":           true,
		"type: hashicorp-vault\nserverHost: vault\nkeyPath: /v1/k":        true,
		"type: azure\nvaultName: keys\nsecretName: k":                     true,
		"type:\u00a0aws-secret\nregion: eu-west-1":                        true,
		"kind: SecretProviderClass":                                       true,
		"eth2.azure-vault-enabled: \"false\"":                             false,
		"- name: WEB3SIGNER_ETH2_AWS_SECRETS_ENABLED\n  value: \"false\"": false,
		"eth2.azure-vault-enabled: no":                                    false,
		"# eth2.azure-vault-enabled: true":                                false,
		"eth2.slashing-protection-enabled: true":                          false,
	} {
		all, err := Find(t.Context(), files{"settings": text}.write(t), nil)
		require.NoError(t, err)
		require.Len(t, all.Skipped, 1, text)
		require.Equal(t, points, all.Skipped[0].SecretsManager, text)
		require.False(t, all.Skipped[0].Damaged || all.Skipped[0].Unavailable, "the import must not fail: %s", text)
	}
}

func TestRenamedVaultConfigWarnsThatTheKeyMayRun(t *testing.T) {
	t.Parallel()
	for name, warns := range map[string]bool{"v.yaml": false, "v.yaml.off": true} {
		all, err := Find(t.Context(), files{name: "type: hashicorp\nkeyPath: /v1/secret/data/k"}.write(t), nil)
		require.NoError(t, err)
		require.Len(t, all.Skipped, 1)
		require.Equal(t, warns, strings.Contains(all.Skipped[0].Reason, "may run elsewhere"), name)
	}
}
