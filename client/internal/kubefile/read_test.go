package kubefile

import (
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// client-go prints whole entries in its errors, and []byte as decimal numbers.
func TestErrorsContainNoSecret(t *testing.T) {
	t.Parallel()
	const (
		key   = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIP\n-----END PRIVATE KEY-----\n"
		token = "s3cr3t-t0ken"
	)
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	secrets := []string{key, encoded, token, "PRIVATE", "MC4CAQ", "45 45 45 45 45 66 69 71 73"}
	const head = "apiVersion: v1\nkind: Config\n" +
		"current-context: c\ncontexts: [{name: c, context: {cluster: k, user: admin}}]\n" +
		"clusters: [{name: k, cluster: {server: 'https://a'}}]\n"
	for name, test := range map[string]struct {
		text, says string
		merges     bool // for Merge it is as good as any other
	}{
		"a user twice": {
			text: head + "users:\n- {name: admin, user: {client-key-data: " + encoded +
				"}}\n- {name: admin, user: {token: " + token + "}}\n",
			says: `users: duplicate name "admin"`,
		},
		"the key as it is, not in base64": {
			text: head + "users:\n- name: admin\n  user:\n    token: " + token +
				"\n    client-key-data: |\n      " + strings.ReplaceAll(key,
				"\n", "\n      ") + "\n", says: "user.client-key-data",
		},
		"broken YAML":       {text: head + "users:\n- {name: admin, user: {token: " + token + "\n", says: "line "},
		"a text for a list": {text: head + "users: " + token + "\n", says: "cannot parse it as a kubeconfig"},
		"the key in place of its file": {
			text:   head + "users: [{name: admin, user: {client-key: " + encoded + "}}]\n",
			says:   `user "admin": client-key`,
			merges: true,
		},
		"the token in place of its file": {
			text:   head + "users: [{name: admin, user: {tokenFile: " + token + "}}]\n",
			says:   `user "admin": tokenFile`,
			merges: true,
		},
		"the key in place of a certificate": {
			text: head + "users: [{name: admin, user: {client-certificate: " + strings.Repeat(encoded, 3) + "}}]\n",
			says: `user "admin": client-certificate`, merges: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := write(t, "config", test.text)
			_, err := Flatten(path, "")
			requireNames(t, err, path, test.says, secrets)
			if !test.merges {
				_, err = Merge(t.Context(), []string{path}, fresh(t, "1", "eu"), web)
				requireNames(t, err, path, test.says, secrets)
				_, err = Merge(t.Context(), []string{filepath.Join(t.TempDir(), "new")}, []byte(test.text), web)
				requireNames(t, err, "received kubeconfig", test.says, secrets)
				_, err = Check([]byte(test.text), nil)
				requireNames(t, err, "received kubeconfig", test.says, secrets)
			}
		})
	}
}

func requireNames(t *testing.T, err error, file, says string, secrets []string) {
	t.Helper()
	require.ErrorContains(t, err, file)
	require.ErrorContains(t, err, says)
	for _, secret := range secrets {
		require.NotContains(t, err.Error(), secret)
	}
}
