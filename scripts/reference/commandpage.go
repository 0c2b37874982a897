package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

const commandsIntroduction = `<!-- Written by make generate from the commands' help: change it there. -->
# Commands

Each command's ` + "`--help`" + ` has its details and flags. [Command line](command-line.md) has what all of them share.
`

// commandPage returns the page of all commands in GitHub Flavored Markdown, with a section for each
// subcommand of root.
func commandPage(root *cobra.Command) string {
	root.InitDefaultCompletionCmd()
	var page strings.Builder
	page.WriteString(commandsIntroduction)
	for _, cmd := range listedSubcommands(root) {
		fmt.Fprintf(&page, "\n## %s\n", cmd.Name())
		describeCommand(&page, cmd)
	}
	return page.String()
}

// describeCommand writes the usage, summary and examples of a command and of all commands below it.
func describeCommand(page *strings.Builder, cmd *cobra.Command) {
	fmt.Fprintf(page, "\n`%s %s`: %s.\n", cmd.Parent().CommandPath(), cmd.Use, escapeMarkdown(cmd.Short))
	if cmd.Example != "" {
		page.WriteString("\n")
	}
	// The help indents an example by two spaces, and a block in Markdown needs four.
	for line := range strings.Lines(cmd.Example) {
		fmt.Fprintln(page, strings.TrimRight("  "+line, " \n"))
	}
	for _, child := range listedSubcommands(cmd) {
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
