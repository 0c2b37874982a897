package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var verbAliases = map[string][]string{
	"list": {"ls"}, "show": {"get", "describe"}, "get": {"show", "describe"}, "delete": {"rm"}, "remove": {"rm"},
}

// addAliases gives a subcommand the usual other names of its verb.
func addAliases(cmd *cobra.Command) {
	// To describe a kubeconfig must not print a private key.
	if !cmd.Parent().HasParent() || cmd.Parent().Name() == "kubeconfig" {
		return
	}
	for _, alias := range verbAliases[cmd.Name()] {
		if !slices.ContainsFunc(cmd.Parent().Commands(), func(c *cobra.Command) bool { return c.Name() == alias || c.HasAlias(alias) }) {
			cmd.Aliases = append(cmd.Aliases, alias)
		}
	}
}

// getCommand has the lists once more, in kubectl's order of words.
func (a *app) getCommand() *cobra.Command {
	get := group("get", "List or show objects, as with kubectl get")
	get.Aliases = []string{"ls", "list"}
	add := func(use string, from *cobra.Command, path string, aliases ...string) {
		cmd, _, _ := from.Find(strings.Fields(path))
		if cmd.HasParent() {
			cmd.Parent().RemoveCommand(cmd)
		}
		cmd.Use, cmd.Aliases = use+strings.TrimPrefix(cmd.Use, cmd.Name()), aliases
		get.AddCommand(cmd)
	}
	keys, deposits, clouds := a.keysCommand(), a.depositsCommand(), a.cloudsCommand()
	add("pods", a.assignmentsCommand(), "", "assignments", "po")
	add("keys", keys, "list")
	add("key", keys, "show")
	add("deposits", deposits, "list")
	add("deposit", deposits, "show")
	add("members", a.clusterCommand(), "status", "nodes")
	add("tokens", a.tokensCommand(), "list")
	add("projects", clouds, "projects list")
	add("clouds", clouds, "list")
	add("contexts", a.contextCommand(), "list")
	return get
}

// renameToOut makes --out the name of a flag for a file to write. The released name and its variable
// keep working. KEYSTEWARD_OUT is not read: scripts set it for allocate.
func renameToOut(cmd *cobra.Command, released string) {
	old := cmd.Flags().Lookup(released)
	cmd.Flags().AddFlag(&pflag.Flag{Name: "out", Value: old.Value, DefValue: old.DefValue, Usage: old.Usage})
	_ = cmd.MarkFlagFilename("out")
	withoutVariable(cmd, "out")
	old.Hidden = true
	_ = cmd.Flags().SetAnnotation(released, renamedTo, []string{"out"})
}
