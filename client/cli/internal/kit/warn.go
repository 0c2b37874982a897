package kit

import (
	"fmt"

	"github.com/spf13/cobra"
)

// Warn prints a warning on standard error, even with --quiet.
func Warn(cmd *cobra.Command, text string) {
	fmt.Fprintln(cmd.ErrOrStderr(), OneLine("warning: "+text))
}
