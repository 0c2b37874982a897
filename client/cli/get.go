package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// getCommand offers the list and show commands in kubectl's word order, such as "get keys" for "keys list".
func getCommand(a *kit.App) *cobra.Command {
	get := kit.Group("get", "List or show objects, as with kubectl get")
	get.Aliases = []string{"ls", "list"}
	get.Long = "List the objects of a kind, or show one by its name. Singular and plural mean the same."
	get.Example = "  keysteward get keys\n  keysteward get pod staking/validator-0\n  keysteward get cloud shop/web -o yaml"
	add := func(singular string, cmd *cobra.Command, aliases ...string) {
		plural := calledAs(singular+"s", cmd)
		plural.Aliases = aliases
		// The singular is no alias, because "get key" and others are released commands.
		hidden := calledAs(singular, cmd)
		hidden.Hidden = true
		get.AddCommand(plural, hidden)
	}
	add("pod", keys.AssignmentsCommand(a), "assignments", "assignment", "po")
	add("key", listOrShow(keys.KeysCommand(a), "show"))
	add("deposit", listOrShow(keys.DepositsCommand(a), "show"))
	add("pool", listOrShow(keys.PoolsCommand(a), "get"))
	add("member", below(admin.ClusterCommand(a), "status"), "nodes", "node")
	add("token", below(admin.TokensCommand(a), "list"))
	add("suspension", below(admin.PeopleCommand(a), "list"), "people")
	add("context", below(admin.ContextCommand(a), "list"))
	add("backup", below(admin.BackupCommand(a), "list"))
	cloudGroup := clouds.CloudsCommand(a)
	add("cloud", listOrShow(cloudGroup, "get"))
	add("kv", listOrShow(below(cloudGroup, "kv"), "get"))
	for _, kind := range []string{"project", "provider", "cluster", "reference", "permission", "quota"} {
		add(kind, listOrShow(below(cloudGroup, kind+"s"), "get"))
	}
	for _, kind := range []string{"user", "group", "role"} {
		add(kind, below(cloudGroup, kind+"s list"))
	}
	return get
}

// calledAs returns a command with another name, which shares the flags of cmd.
func calledAs(name string, cmd *cobra.Command) *cobra.Command {
	other := &cobra.Command{
		Use: name + strings.TrimPrefix(cmd.Use, cmd.Name()), Short: cmd.Short, Long: cmd.Long,
		Args: cmd.Args, PreRunE: cmd.PreRunE, RunE: cmd.RunE,
	}
	other.Flags().AddFlagSet(cmd.Flags())
	return other
}

// listOrShow combines a group's list with its command that shows one object. The result lists if the list can take the command line.
func listOrShow(group *cobra.Command, showVerb string) *cobra.Command {
	list := below(group, "list")
	show := below(group, showVerb)
	subjects, _ := argumentSubjects(show)
	both := &cobra.Command{Use: "get " + kit.OptionalWords(subjects), Short: list.Short + ", or show one"}
	both.Flags().AddFlagSet(list.Flags())
	both.Flags().AddFlagSet(show.Flags())
	lists := func(cmd *cobra.Command, args []string) bool {
		return list.Args(cmd, args) == nil && foreignFlag(cmd, list, show) == ""
	}
	both.Args = func(cmd *cobra.Command, args []string) error {
		if lists(cmd, args) {
			return nil
		}
		if flag := foreignFlag(cmd, show, list); flag != "" {
			return kit.Usagef("--%s is for lists: omit it, or the name", flag)
		}
		return show.Args(cmd, args)
	}
	both.RunE = func(cmd *cobra.Command, args []string) error {
		if !lists(cmd, args) {
			if err := copyValues(show.Flags(), cmd.Flags()); err != nil {
				return err
			}
			return show.RunE(cmd, args)
		}
		if err := list.PreRunE(cmd, args); err != nil {
			return err
		}
		return list.RunE(cmd, args)
	}
	return both
}

// foreignFlag returns a flag on the command line that other has and own lacks, or "".
func foreignFlag(cmd, own, other *cobra.Command) (name string) {
	other.Flags().VisitAll(func(flag *pflag.Flag) {
		if own.Flags().Lookup(flag.Name) == nil && kit.OnCommandLine(cmd, flag.Name) {
			name = flag.Name
		}
	})
	return name
}

// copyValues gives the flags in to the values that the user has set in from.
func copyValues(to, from *pflag.FlagSet) (err error) {
	from.Visit(func(flag *pflag.Flag) {
		twin := to.Lookup(flag.Name)
		if twin == nil {
			return
		}
		values := []string{flag.Value.String()}
		if list, isList := flag.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		for _, value := range values {
			err = errors.Join(err, twin.Value.Set(value))
		}
	})
	return err
}
