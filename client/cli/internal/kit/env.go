package kit

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// RenameToOut renames a flag for an output file to --out. The old name, passed in "released", keeps
// working, and so does its environment variable. The new flag ignores KEYSTEWARD_OUT, because
// scripts set that variable for "keysteward allocate".
func RenameToOut(cmd *cobra.Command, released string) {
	old := cmd.Flags().Lookup(released)
	cmd.Flags().AddFlag(&pflag.Flag{Name: "out", Value: old.Value, DefValue: old.DefValue, Usage: old.Usage})
	_ = cmd.MarkFlagFilename("out")
	WithoutVariable(cmd, "out")
	old.Hidden = true
	_ = cmd.Flags().SetAnnotation(released, renamedTo, []string{"out"})
}

// These are the names of annotations on flags.
const (
	noVariable    = "no-variable"
	setByVariable = "set-by-variable"
	renamedTo     = "renamed-to"
)

// EnvName returns the environment variable of a flag: KEYSTEWARD_TOKEN_FILE for token-file.
func EnvName(flag string) string {
	return "KEYSTEWARD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func hasVariable(flag *pflag.Flag) bool {
	return flag.Name != "help" && flag.Name != "version" && flag.Annotations[noVariable] == nil
}

// BindEnv sets every flag that is not on the command line from its environment variable. Empty
// variables are ignored.
func BindEnv(cmd *cobra.Command, lookup func(string) (string, bool)) error {
	var failures []error
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Changed || !hasVariable(flag) {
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
		return BadUsage{errors.Join(failures...)}
	}
	return nil
}

// WithoutVariable makes a flag ignore its environment variable, which may be set for other
// commands. For example, KEYSTEWARD_POD in a container must not filter the lists that are printed
// there.
func WithoutVariable(cmd *cobra.Command, flag string) {
	_ = cmd.Flags().SetAnnotation(flag, noVariable, []string{})
}

// OnCommandLine reports whether a flag was given on the command line, and not by its variable.
func OnCommandLine(cmd *cobra.Command, flag string) bool {
	return cmd.Flags().Changed(flag) && cmd.Flags().Lookup(flag).Annotations[setByVariable] == nil
}

// FlagText returns the value of a flag as text. It is empty if the command has no such flag.
func FlagText(cmd *cobra.Command, flag string) string {
	if f := cmd.Flags().Lookup(flag); f != nil {
		return f.Value.String()
	}
	return ""
}

var (
	// ourVariable matches the name in an entry of the environment. The match ends at any separator,
	// so that a malformed entry such as "NAME: secret=" does not put a secret into the log.
	ourVariable = regexp.MustCompile(`(?i)^KEYSTEWARD[\w-]+`)
	// serviceLink matches the entries that Kubernetes sets for each Service. For NAME_PORT, only
	// the value, such as tcp://…, distinguishes such an entry from a mistyped variable.
	serviceLink = regexp.MustCompile(
		`^\w+_(SERVICE_HOST=|SERVICE_PORT\w*=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)
)

// WarnOfUnknownVariables logs the variables in environment that begin with KEYSTEWARD, unless they
// are in known or belong to a flag of any command.
func WarnOfUnknownVariables(cmd *cobra.Command, log *slog.Logger, environment, known []string) {
	own := variablesOf(cmd)
	// Do not accept another command's variable if one of this command's variables begins with it.
	// For example, KEYSTEWARD_MAX_KEYS is then probably a mistake for KEYSTEWARD_MAX_KEYS_PER_POD.
	others := slices.DeleteFunc(allVariables(cmd.Root()), func(other string) bool {
		return slices.ContainsFunc(own, func(name string) bool { return strings.HasPrefix(name, other+"_") })
	})
	known = slices.Concat(known, own, others)
	for _, entry := range environment {
		name := ourVariable.FindString(entry)
		isKnown := slices.Contains(known, name) && strings.HasPrefix(entry, name+"=")
		if name == "" || isKnown || serviceLink.MatchString(entry) {
			continue
		}
		log.Warn("unknown environment variable ignored: correct or remove it",
			"variable", name, "nearest", nearestVariable(own, name))
	}
}

func nearestVariable(own []string, name string) string {
	if len(own) == 0 {
		return ""
	}
	typed := strings.ToUpper(name)
	fewestEdits := slices.MinFunc(own, func(a, b string) int { return editDistance(typed, a) - editDistance(typed, b) })
	return cmp.Or(closestName(typed, own), fewestEdits)
}

func variablesOf(cmd *cobra.Command) (names []string) {
	cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		if hasVariable(flag) {
			names = append(names, EnvName(flag.Name))
		}
	})
	return names
}

func allVariables(cmd *cobra.Command) []string {
	names := variablesOf(cmd)
	for _, sub := range cmd.Commands() {
		names = append(names, allVariables(sub)...)
	}
	return names
}
