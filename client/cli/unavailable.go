package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const useFullProgram = "use the Debian package or the container image, " +
	"or build the program on Linux or macOS with CGO_ENABLED=1"

// refuseUnavailable makes the commands that cannot work in this build fail with the reason, before
// they read, write or send anything.
func refuseUnavailable(root *cobra.Command, system string, canSign bool) {
	if !canSign {
		refuseCommands(root, validator.ErrNeedsCgo.Error()+": "+useFullProgram, "init", "deposit-data")
	}
	if system == "windows" {
		refuseCommands(root,
			"a validator's folder needs locks and file modes that Windows lacks: run it on Linux or macOS",
			"allocate", "keys export")
	}
	if system != "linux" {
		refuseCommands(root, "the command uses /proc to stop a pod's processes: run it in a pod on Linux", "hold")
	}
}

// RefuseServerCommands is for a program without the server. It adds the commands "server" and
// "cluster recover" to a result of [New], so that they fail with the reason instead of being
// unknown.
func RefuseServerCommands(root *cobra.Command) {
	root.AddCommand(&cobra.Command{Use: "server", Short: "Run a cluster member", GroupID: ClusterGroup})
	mustFindCommand(root, "cluster").AddCommand(&cobra.Command{
		Use:   "recover",
		Short: "Recover from permanent quorum loss",
	})
	refuseCommands(root,
		"a member needs Linux or macOS, and cgo for the signing library blst: "+useFullProgram,
		"server", "cluster recover")
}

func refuseCommands(root *cobra.Command, reason string, paths ...string) {
	for _, path := range paths {
		refusal := fmt.Errorf("%s is not available in this build: %s", path, reason)
		cmd := mustFindCommand(root, path)
		cmd.Short += " (not in this build)"
		cmd.Long = strings.Join(kit.Wrap(refusal.Error()+".", kit.UsualWidth), "\n") + "\n\n" + cmd.Long
		cmd.Args = cobra.ArbitraryArgs
		cmd.FParseErrWhitelist.UnknownFlags = true
		cmd.RunE = func(*cobra.Command, []string) error { return refusal }
	}
}

// mustFindCommand returns the command at a path such as "keys list", which must exist.
func mustFindCommand(cmd *cobra.Command, path string) *cobra.Command {
	for name := range strings.FieldsSeq(path) {
		commands := cmd.Commands()
		cmd = commands[slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == name })]
	}
	return cmd
}
