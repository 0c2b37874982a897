package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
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

// getCommand offers the list and show commands in kubectl's word order, such as "get keys" for "keys list".
func getCommand(a *kit.App) *cobra.Command {
	get := kit.Group("get", "List or show objects, as with kubectl get")
	get.Aliases = []string{"ls", "list"}
	add := func(use string, from *cobra.Command, path string, aliases ...string) {
		cmd, _, _ := from.Find(strings.Fields(path))
		if cmd.HasParent() {
			cmd.Parent().RemoveCommand(cmd)
		}
		cmd.Use = use + strings.TrimPrefix(cmd.Use, cmd.Name())
		cmd.Aliases = aliases
		get.AddCommand(cmd)
	}
	keyGroup := keys.KeysCommand(a)
	depositGroup := keys.DepositsCommand(a)
	cloudGroup := clouds.CloudsCommand(a)
	add("pods", keys.AssignmentsCommand(a), "", "assignments", "po")
	add("keys", keyGroup, "list")
	add("key", keyGroup, "show")
	add("deposits", depositGroup, "list")
	add("deposit", depositGroup, "show")
	add("pools", keys.PoolsCommand(a), "list")
	add("pool", keys.PoolsCommand(a), "get")
	add("members", admin.ClusterCommand(a), "status", "nodes")
	add("tokens", admin.TokensCommand(a), "list")
	add("projects", cloudGroup, "projects list")
	add("clouds", cloudGroup, "list")
	add("contexts", admin.ContextCommand(a), "list")
	return get
}
