package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

func TestReleasedCommandsStay(t *testing.T) {
	t.Parallel()
	root := cli.New("test")
	AddCommands(root, "test")
	root.InitDefaultCompletionCmd()
	commands, variables := listed(root)
	interfaces.Check(t, "commands.txt", commands)
	interfaces.Check(t, "environment.txt", variables)
}

// listed returns the command and its subcommands with their flags and value types, and the
// environment variables of these flags.
func listed(cmd *cobra.Command) (commands, variables []string) {
	path := cmd.CommandPath()
	commands = append(commands, path)
	for _, alias := range cmd.Aliases {
		commands = append(commands, path+" alias "+alias)
	}
	flag := func(f *pflag.Flag) {
		commands = append(commands, path+" --"+f.Name+" "+f.Value.Type())
		if f.Shorthand != "" {
			commands = append(commands, path+" -"+f.Shorthand)
		}
		variables = append(variables, cli.EnvName(f.Name))
	}
	cmd.LocalFlags().VisitAll(flag)
	for _, child := range cmd.Commands() {
		c, v := listed(child)
		commands = append(commands, c...)
		variables = append(variables, v...)
	}
	return commands, variables
}

// [TestEveryMetricIsInTheTable] compares the table with the program.
func TestReleasedMetricsStay(t *testing.T) {
	t.Parallel()
	var lines []string
	for name, metric := range table(t) {
		labels := strings.Split(metric.labels, ",")
		slices.Sort(labels)
		lines = append(lines, name+" "+metric.kind+" {"+strings.Join(labels, ",")+"}")
	}
	interfaces.Check(t, "metrics.txt", lines)
}
