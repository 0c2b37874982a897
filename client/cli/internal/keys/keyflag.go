package keys

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// KeyOfFlag returns the public key that a flag of a read-only command names, in any form that `keys show` accepts.
func KeyOfFlag(cmd *cobra.Command, c *client.Client, flag string) (string, error) {
	names, err := keysOfFlag(cmd, flag, shownKey)
	if err != nil {
		return "", err
	}
	if len(names) != 1 {
		return "", kit.Usagef("--%s takes one public key, got %d", flag, len(names))
	}
	lookup := &keyLookup{cmd: cmd, client: c, use: shownKey}
	return lookup.one(names[0])
}
