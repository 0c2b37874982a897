package kit

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
)

func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if cmd.HasSubCommands() {
		return unknownCommand(cmd, args[0])
	}
	return Usagef("%s takes no arguments, got %s", CommandPath(cmd), Quoted(args))
}

// OneArgument requires exactly one argument. what names it in errors, such as "file".
func OneArgument(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch len(args) {
		case 0:
			return Usagef("%s needs a %s, got none", CommandPath(cmd), what)
		case 1:
			return nil
		default:
			return Usagef("%s takes one %s, got %s", CommandPath(cmd), what, Quoted(args))
		}
	}
}

func OptionalArgument(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return Usagef("%s takes at most one %s, got %s", CommandPath(cmd), what, Quoted(args))
		}
		return nil
	}
}

// CommandPath returns the command's path without the program's name.
func CommandPath(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

func Quoted(args []string) string {
	return `"` + strings.Join(args, `", "`) + `"`
}

// ConfigureBuiltins makes cobra's help and completion commands check their arguments like all other
// commands. Set the output streams first, because the completion command copies them.
func ConfigureBuiltins(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "help":
			cmd.Args = commandExists
		case "completion":
			cmd.Args = SubcommandOnly
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
			for _, shell := range cmd.Commands() {
				shell.Args = NoArguments
			}
		default:
			checkAsUsage(cmd)
		}
	}
}

// checkAsUsage wraps the argument checks of cmd and its subcommands, so that their errors count as
// usage errors. This is needed for the commands that package main adds.
func checkAsUsage(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		checkAsUsage(sub)
	}
	check := cmd.Args
	if check == nil {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if _, ok := errors.AsType[BadUsage](err); err == nil || ok {
			return err
		}
		if cmd.HasSubCommands() && len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return BadUsage{err}
	}
}

func commandExists(cmd *cobra.Command, path []string) error {
	found, rest, err := cmd.Root().Find(path)
	if err != nil {
		return BadUsage{err}
	}
	return SubcommandOnly(found, rest)
}

// SubcommandOnly reports any argument as an unknown subcommand.
func SubcommandOnly(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return unknownCommand(cmd, args[0])
}

// Group returns a command that only has subcommands.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{
		Use: use, Short: short, Args: SubcommandOnly,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return Usagef("%q needs a subcommand: %s", cmd.CommandPath(), strings.Join(subcommands(cmd), ", "))
		},
	}
	Annotate(g, onlySubcommands, "true")
	g.AddCommand(commands...)
	return g
}

const onlySubcommands = "only-subcommands"

// IsGroup reports whether [Group] has created cmd.
func IsGroup(cmd *cobra.Command) bool { return cmd.Annotations[onlySubcommands] != "" }

func RequireFlags(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if flag := cmd.Flags().Lookup(name); flag.Value.String() == flag.DefValue && !flag.Changed {
			return Usagef("--%s is required (or the environment variable %s)", name, EnvName(name))
		}
	}
	return nil
}

// OptionalWords formats optional arguments for a usage line, such as [PROJECT [CLOUD]]. Each
// argument can be given only together with the argument before it.
func OptionalWords(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "[" + strings.Join(words, " [") + strings.Repeat("]", len(words))
}
