package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Annotations of flags.
const (
	noVariable    = "no-variable"
	setByVariable = "set-by-variable"
	renamedTo     = "renamed-to"
)

// EnvName returns the environment variable of a flag: KEYSTEWARD_TOKEN_FILE for token-file.
func EnvName(flag string) string {
	return "KEYSTEWARD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// BindEnv sets every flag that is not on the command line from its environment variable, unless that
// is empty. Call it after parsing flags.
func BindEnv(cmd *cobra.Command) error { return bindEnv(cmd, os.LookupEnv) }

func bindEnv(cmd *cobra.Command, lookup func(string) (string, bool)) error {
	var failures []error
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Changed || flag.Name == "help" || flag.Name == "version" || flag.Annotations[noVariable] != nil {
			return
		}
		if slices.ContainsFunc(flag.Annotations[renamedTo], cmd.Flags().Changed) {
			return
		}
		value, found := lookup(EnvName(flag.Name))
		if !found || value == "" {
			return
		}
		_ = cmd.Flags().SetAnnotation(flag.Name, setByVariable, []string{})
		if err := cmd.Flags().Set(flag.Name, value); err != nil {
			name := "environment variable " + EnvName(flag.Name)
			if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
				err = valueError(name, invalid)
			} else {
				err = fmt.Errorf("%s: %w", name, err)
			}
			failures = append(failures, err)
		}
	})
	if len(failures) > 0 {
		return usageError{errors.Join(failures...)}
	}
	return nil
}

// withoutVariable is for a flag whose variable is set for other commands: KEYSTEWARD_POD of a container
// must not shorten its lists.
func withoutVariable(cmd *cobra.Command, flag string) {
	_ = cmd.Flags().SetAnnotation(flag, noVariable, []string{})
}

func onCommandLine(cmd *cobra.Command, flag string) bool {
	return cmd.Flags().Changed(flag) && cmd.Flags().Lookup(flag).Annotations[setByVariable] == nil
}

// flagText is empty if the command has no such flag.
func flagText(cmd *cobra.Command, flag string) string {
	if f := cmd.Flags().Lookup(flag); f != nil {
		return f.Value.String()
	}
	return ""
}
