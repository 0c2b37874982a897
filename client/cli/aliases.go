package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

var verbAliases = map[string][]string{
	"list": {"ls"}, "show": {"get", "describe"}, "get": {"show", "describe"}, "delete": {"rm"}, "remove": {"rm"},
}

// addAliases lets a subcommand also be called by the common synonyms of its verb, such as ls for list.
func addAliases(cmd *cobra.Command) {
	// "kubeconfig get" has no aliases, because nobody expects "show" or "describe" to print a private key.
	if !cmd.Parent().HasParent() || cmd.Parent().Name() == "kubeconfig" {
		return
	}
	for _, alias := range verbAliases[cmd.Name()] {
		if !slices.ContainsFunc(cmd.Parent().Commands(), func(c *cobra.Command) bool { return c.Name() == alias || c.HasAlias(alias) }) {
			cmd.Aliases = append(cmd.Aliases, alias)
		}
	}
}
