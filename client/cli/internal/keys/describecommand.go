package keys

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// describeCommand is a command that shows one pool or key.
type describeCommand struct {
	kit.Listing

	app *kit.App
}

// showsHealth reports whether a pool or key is shown with its health. In a terminal it always
// is. In a pipe only "describe" shows the health, because scripts read the output of "get" and
// "show".
func showsHealth(cmd *cobra.Command) bool {
	width, _ := kit.SizeOf(cmd.OutOrStdout())
	return width > 0 || cmd.CalledAs() == "describe" || cmd.Parent().Name() == "describe"
}
