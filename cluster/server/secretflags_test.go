package server

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

// secretive matches names of flags that can take a secret.
var secretive = regexp.MustCompile(`password|passphrase|token|secret|mnemonic|seed|words|keystore|private|key`)

// notSecret are flags with such names that take no secret. All users of a machine can read its
// command lines.
var notSecret = map[string]string{
	"mnemonic-out": "file", "funding-keystore": "file", "key-algorithm": "a name", "client-key": "file", "raft-tls-key": "file",
	"tls-key": "file", "token-hashes": "file", "token-hint": "a public text", "pod-token-audience": "a public name",
	"max-keys-per-pod": "number", "max-keys": "number", "seed-start-indexes": "numbers", "spare-keys": "number", "keys": "number",
	"seed-unused-before-start-block": "switch", "keymanager-url": "an address", "key": "a public key",
}

func TestNoFlagTakesASecret(t *testing.T) {
	t.Parallel()
	root := cli.New("test")
	AddCommands(root, "test")
	seen := 0
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		check := func(f *pflag.Flag) {
			seen++
			if secretive.MatchString(f.Name) && !strings.HasSuffix(f.Name, "-file") && f.Value.Type() != "bool" {
				require.Contains(t, notSecret, f.Name, "%s --%s", cmd.CommandPath(), f.Name)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.PersistentFlags().VisitAll(check)
		for _, child := range cmd.Commands() {
			walk(child)
		}
	}
	walk(root)
	require.Greater(t, seen, 50)
}
