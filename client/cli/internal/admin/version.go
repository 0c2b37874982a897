package admin

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func VersionCommand(a *kit.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  kit.NoArguments,
		Run:   func(cmd *cobra.Command, _ []string) { PrintVersion(a, cmd) },
	}
}

func PrintVersion(a *kit.App, cmd *cobra.Command) {
	fmt.Fprintf(cmd.OutOrStdout(), "keysteward %s %s %s/%s\n", a.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
