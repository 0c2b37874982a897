package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const commandsIntroduction = `<!-- Written by make generate from the commands' help: change it there. -->
# Commands

Each command's ` + "`--help`" + ` has its details, flags and examples.
[Command line](command-line.md) has what all of them share.
`

// hasUniformSubcommands reports whether the summaries of a command's subcommands repeat each other,
// so that their names are enough: shells, kinds of objects, or the verbs of one part of a cloud.
func hasUniformSubcommands(cmd *cobra.Command) bool {
	isCloudPart := cmd.Parent().Name() == "clouds" && cmd.HasAvailableSubCommands()
	return isCloudPart || slices.Contains([]string{"completion", "describe", "get"}, shortPath(cmd))
}

// shortPath returns the words of a command without the program's name.
func shortPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// commandPage returns the page of all commands in GitHub Flavored Markdown: a list of the single
// commands, and then a section for each group.
func commandPage(root *cobra.Command) string {
	root.InitDefaultCompletionCmd()
	var singles, groups strings.Builder
	for _, cmd := range listedSubcommands(root) {
		if !cmd.HasAvailableSubCommands() || hasUniformSubcommands(cmd) {
			describeCommand(&singles, cmd)
			continue
		}
		fmt.Fprintf(&groups, "\n## %s\n\n", cmd.Name())
		describeCommand(&groups, cmd)
	}
	return commandsIntroduction + "\n" + singles.String() + groups.String()
}

// describeCommand writes the summary of a command and of all commands below it.
func describeCommand(page *strings.Builder, cmd *cobra.Command) {
	fmt.Fprintf(page, "- `%s`: %s", shortPath(cmd), escapeMarkdown(cmd.Short))
	children := listedSubcommands(cmd)
	if hasUniformSubcommands(cmd) {
		names := make([]string, len(children))
		for i, child := range children {
			names[i] = child.Name()
		}
		fmt.Fprintf(page, ": %s.\n", strings.Join(names, ", "))
		return
	}
	page.WriteString(".\n")
	for _, child := range children {
		describeCommand(page, child)
	}
}

// listedSubcommands returns the subcommands that the help lists.
func listedSubcommands(parent *cobra.Command) []*cobra.Command {
	var commands []*cobra.Command
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			commands = append(commands, cmd)
		}
	}
	return commands
}
