package kit

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/xrash/smetrics"
)

// suggestionPrefix begins the names of the annotations that [Suggest] sets.
const suggestionPrefix = "instead-of-"

// Suggest registers the command to suggest when a user types the word typed, which is not a
// subcommand of cmd.
func Suggest(cmd *cobra.Command, typed, command string) {
	Annotate(cmd, suggestionPrefix+typed, command)
}

// unknownCommand returns the error for a mistyped subcommand of cmd. It suggests the most similar
// subcommand.
func unknownCommand(cmd *cobra.Command, typed string) error {
	text := fmt.Sprintf("unknown command %q for %q", typed, cmd.CommandPath())
	suggested := cmd.Annotations[suggestionPrefix+strings.ToLower(typed)]
	if near := cmp.Or(suggested, closestName(typed, subcommands(cmd))); near != "" {
		text += ": did you mean " + near + "?"
	}
	return BadUsage{errors.New(text)}
}

// FileOrMistypedSubcommand checks the arguments of a command that takes one file and also has
// subcommands.
func FileOrMistypedSubcommand(cmd *cobra.Command, args []string) error {
	if err := OneArgument("file")(cmd, args); err != nil {
		return err
	}
	if _, err := os.Stat(args[0]); err != nil && closestName(args[0], subcommands(cmd)) != "" {
		return unknownCommand(cmd, args[0])
	}
	return nil
}

func subcommands(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return names
}

// FlagError explains why the flags of cmd cannot be parsed. If the user mistypes a subcommand,
// cobra parses its flags as flags of the parent command. In that case FlagError reports only the
// mistyped subcommand.
func FlagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		if cmd.Args == nil || cmd.Args(cmd, args) != nil || closestName(args[0], subcommands(cmd)) != "" {
			return unknownCommand(cmd, args[0])
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := closestName(unknown.GetSpecifiedName(), names); near != "" {
			err = fmt.Errorf("%w: did you mean --%s?", err, near)
		}
	}
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		err = valueError("--"+invalid.GetFlag().Name, invalid)
	}
	return BadUsage{err}
}

// valueError returns an error that says what kind of value a flag expects. The parameter name is
// the flag or environment variable that had the invalid value.
func valueError(name string, err *pflag.InvalidValueError) error {
	expected := map[string]string{
		"duration": "a duration, such as 30s or 10m", "bool": "true or false",
		"int": "a whole number", "int64": "a whole number", "uint64": "a whole number, 0 or more",
	}[err.GetFlag().Value.Type()]
	if expected == "" {
		return fmt.Errorf("%s %q: %w", name, err.GetValue(), err.Unwrap())
	}
	// pflag does not report that a number is out of range, so parse the value again.
	if _, cause := strconv.ParseInt(err.GetValue(), 0, 64); errors.Is(cause, strconv.ErrRange) {
		return fmt.Errorf("%s %q: %w", name, err.GetValue(), strconv.ErrRange)
	}
	return fmt.Errorf("%s %q: expected %s", name, err.GetValue(), expected)
}

// closestName returns the name with the smallest edit distance to typed. A name that begins with
// typed counts as one edit away. The result is empty if no name is similar.
func closestName(typed string, names []string) string {
	best := ""
	fewest := 3
	for _, name := range names {
		changes := editDistance(typed, name)
		if len(typed) > 2 && strings.HasPrefix(name, typed) {
			changes = 1
		}
		if changes < fewest && changes <= (len(name)+2)/3 {
			best = name
			fewest = changes
		}
	}
	return best
}

// editDistance is the number of characters to insert, delete or replace (Levenshtein).
func editDistance(a, b string) int { return smetrics.WagnerFischer(a, b, 1, 1, 1) }
