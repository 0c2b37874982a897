package server

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
)

// The tests of the grammar are here because only this package sees the whole tree of commands.

func wholeProgram() *cobra.Command {
	root := cli.New("test")
	AddCommands(root, "test")
	return root
}

func allBelow(parent *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{parent}
	for _, cmd := range parent.Commands() {
		all = append(all, allBelow(cmd)...)
	}
	return all
}

func subcommand(parent *cobra.Command, name string) *cobra.Command {
	for _, cmd := range parent.Commands() {
		if cmd.Name() == name || cmd.HasAlias(name) {
			return cmd
		}
	}
	return nil
}

func isGroup(cmd *cobra.Command) bool {
	onlySubcommands := cmd.HasSubCommands() && !cmd.HasFlags()
	return onlySubcommands || !cmd.HasParent()
}

func TestGrammarEveryResultHasJSON(t *testing.T) {
	t.Parallel()
	var without []string
	for _, cmd := range allBelow(wholeProgram()) {
		flag := cmd.Flags().ShorthandLookup("o")
		hasJSON := flag != nil && strings.Contains(flag.Usage, "json")
		if !hasJSON && !isGroup(cmd) {
			without = append(without, cmd.CommandPath())
		}
	}
	require.ElementsMatch(t,
		[]string{"keysteward backup", "keysteward hold", "keysteward server", "keysteward signer-proxy"}, without)
}

func TestGrammarListsWorkWithoutAParent(t *testing.T) {
	t.Parallel()
	for _, cmd := range allBelow(wholeProgram()) {
		if slices.Contains([]string{"add", "create", "register", "join", "delete", "list"}, cmd.Name()) {
			list := subcommand(cmd.Parent(), "list")
			require.NotNil(t, list, cmd.CommandPath())
			require.NoError(t, list.ValidateArgs(nil))
		}
	}
}

func TestGrammarGetTakesEveryKindInSingularAndPlural(t *testing.T) {
	t.Parallel()
	root := wholeProgram()
	get := subcommand(root, "get")
	for _, cmd := range allBelow(root)[1:] {
		isKind := cmd.Parent() == get || subcommand(cmd, "list") != nil
		if !isKind || slices.Contains([]string{"audit", "seal", "pq"}, cmd.Name()) {
			continue
		}
		singular := strings.TrimSuffix(cmd.Name(), "s")
		if singular == "people" {
			singular = "suspension" // Only the provider knows the other people.
		}
		for _, word := range []string{singular, singular + "s"} {
			kind := subcommand(get, word)
			require.NotNil(t, kind, "get %s", word)
			require.NoError(t, kind.ValidateArgs(nil))
			if singular != "event" { // Events have no names.
				require.NoError(t, kind.ValidateArgs([]string{"name"}))
			}
		}
	}
}

func TestGrammarHelpHasAnExampleAndOwnFlagsFirst(t *testing.T) {
	t.Parallel()
	for _, cmd := range allBelow(wholeProgram()) {
		own, connection, _ := strings.Cut(cmd.UsageString(), "\nConnection flags:\n")
		require.Contains(t, own, "\nExamples:\n", cmd.CommandPath())
		require.Contains(t, cmd.Example, cmd.CommandPath())
		if cmd.Flags().Lookup("token-file") != nil {
			require.Contains(t, connection, "--token-file string", cmd.CommandPath())
			require.NotContains(t, own, "--token-file string", cmd.CommandPath())
			require.LessOrEqual(t, strings.Count(connection, "\n  "), 8,
				"flags of the connection in %s", cmd.CommandPath())
		}
	}
}

func TestGrammarHelpShowsOnlyTrueDefaults(t *testing.T) {
	t.Parallel()
	for _, cmd := range allBelow(wholeProgram()) {
		for line := range strings.Lines(cmd.UsageString()) {
			require.Equal(t, strings.Contains(line, "(default true)"), strings.Contains(line, "[=true|false]"), line)
		}
	}
}

func TestGrammarExamplesAreValidCommandLines(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`keysteward ([^|&>\n]*)`)
	word := regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
	for _, owner := range allBelow(wholeProgram()) {
		for _, line := range call.FindAllStringSubmatch(strings.ReplaceAll(owner.Example, "\\\n", ""), -1) {
			cmd, rest, err := wholeProgram().Find(word.FindAllString(line[1], -1))
			require.NoError(t, err, line[0])
			require.NoError(t, cmd.ParseFlags(rest), line[0])
			require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line[0])
		}
	}
}
