package admin

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func VersionCommand(a *kit.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			build := kit.Fields{
				"version": a.Version,
				"go":      runtime.Version(),
				"os":      runtime.GOOS,
				"arch":    runtime.GOARCH,
				"cgo":     validator.CanSign,
			}
			return kit.PrintDocument(cmd, []byte(VersionLine(a)), build)
		},
	}
}

func VersionLine(a *kit.App) string {
	return fmt.Sprintf("keysteward %s %s %s/%s\n", a.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
