package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client/cli/internal/admin"
	"github.com/keysteward/keysteward/client/cli/internal/clouds"
	"github.com/keysteward/keysteward/client/cli/internal/deposits"
	"github.com/keysteward/keysteward/client/cli/internal/keys"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pods"
)

// getCommand offers the list and show commands in kubectl's word order, such as "get keys" for
// "keys list".
func getCommand(a *kit.App) *cobra.Command {
	get := kit.Group("get", "List or show objects, as with kubectl get")
	get.Aliases = []string{"ls", "list"}
	get.Long = "List the objects of a kind, or show one as KIND NAME or KIND/NAME. KIND can be\nsingular or plural."
	get.Example = "  keysteward get keys\n" +
		"  keysteward get pod staking/validator-0\n  keysteward get cloud shop/web -o yaml"
	return withKinds(a, get, pods.Command(a))
}

// describeCommand returns "describe", which shows more than "get" for pods, keys and pools. It
// cannot be an alias of "get", because cobra does not tell a subcommand which alias of its parent
// was typed.
func describeCommand(a *kit.App) *cobra.Command {
	describe := kit.Group("describe", "Show an object in detail, as with kubectl describe")
	describe.Long = "Show an object as KIND NAME or KIND/NAME. A pod, key or pool is shown with its\n" +
		"health and its latest epochs. This command takes the same kinds and flags as\n" +
		"keysteward get."
	describe.Example = "  keysteward describe pod staking/validator-0\n  keysteward describe key index:1234"
	return withKinds(a, describe, pods.DescribeCommand(a))
}

// withKinds gives a verb a subcommand for each kind of object.
func withKinds(a *kit.App, verb, pods *cobra.Command) *cobra.Command {
	takeKindAndName(verb)
	add := func(singular string, cmd *cobra.Command, aliases ...string) {
		acceptAllNamespaces(cmd)
		plural := renamedCopy(singular+"s", cmd)
		plural.Aliases = aliases
		// The singular is a hidden command and not an alias, because "get key" and others were
		// released as commands.
		hidden := renamedCopy(singular, cmd)
		hidden.Hidden = true
		verb.AddCommand(plural, hidden)
	}
	add("pod", pods, "assignments", "assignment", "po")
	add("key", listOrShow(keys.Command(a), "show"))
	add("deposit", listOrShow(deposits.Command(a), "show"))
	add("pool", listOrShow(keys.PoolsCommand(a), "get"))
	add("member", mustFindCommand(admin.ClusterCommand(a), "status"), "nodes", "node")
	add("event", admin.EventsCommand(a), "ev", "activity")
	add("token", mustFindCommand(admin.TokensCommand(a), "list"))
	add("suspension", mustFindCommand(admin.PeopleCommand(a), "list"), "people")
	add("context", mustFindCommand(admin.ContextCommand(a), "list"))
	add("backup", mustFindCommand(admin.BackupCommand(a), "list"))
	cloudGroup := clouds.CloudsCommand(a)
	add("cloud", listOrShow(cloudGroup, "get"))
	add("kv", listOrShow(mustFindCommand(cloudGroup, "kv"), "get"))
	for _, kind := range []string{"project", "provider", "cluster", "reference", "permission", "quota"} {
		add(kind, listOrShow(mustFindCommand(cloudGroup, kind+"s"), "get"))
	}
	for _, kind := range []string{"user", "group", "role"} {
		add(kind, mustFindCommand(cloudGroup, kind+"s list"))
	}
	return verb
}

// acceptAllNamespaces lets kinds without a namespace ignore -A, as kubectl does.
func acceptAllNamespaces(cmd *cobra.Command) {
	if cmd.Flags().Lookup(kit.FlagAllNamespaces) == nil {
		cmd.Flags().BoolP(kit.FlagAllNamespaces, "A", false, "ignored, because this kind has no namespace")
		_ = cmd.Flags().MarkHidden(kit.FlagAllNamespaces)
		kit.WithoutVariable(cmd, kit.FlagAllNamespaces)
	}
}

// errRewritten makes [Run] start again, because a command has replaced the arguments.
var errRewritten = kit.UsageError(errors.New("the arguments were rewritten"))

// takeKindAndName handles the command lines in which cobra finds no kind, such as "get pod/NAME"
// and "get -A pods". The flags belong to the kind's subcommand, so get does not parse them. It
// moves the kind to the front of the arguments, and has [Run] start again.
func takeKindAndName(get *cobra.Command) {
	get.DisableFlagParsing = true
	get.Args = func(cmd *cobra.Command, args []string) error {
		if !cmd.DisableFlagParsing {
			return kit.SubcommandOnly(cmd, args)
		}
		cmd.DisableFlagParsing = false
		cmd.Root().SetArgs(append([]string{cmd.Name()}, withKindFirst(cmd, args)...))
		return errRewritten
	}
}

func withKindFirst(get *cobra.Command, args []string) []string {
	for i, arg := range args {
		kind, name, hasName := strings.Cut(arg, "/")
		if found, _, _ := get.Find([]string{kind}); found == get {
			continue
		}
		if hasName {
			return slices.Concat([]string{kind}, args[:i], []string{name}, args[i+1:])
		}
		return slices.Concat([]string{kind}, args[:i], args[i+1:])
	}
	return args
}

// renamedCopy returns a command with another name, which shares the flags of cmd.
func renamedCopy(name string, cmd *cobra.Command) *cobra.Command {
	other := &cobra.Command{
		Use: name + strings.TrimPrefix(cmd.Use, cmd.Name()), Short: cmd.Short, Long: cmd.Long,
		Args: cmd.Args, PreRunE: cmd.PreRunE, RunE: cmd.RunE,
	}
	other.Flags().AddFlagSet(cmd.Flags())
	return other
}

// listOrShow combines a group's "list" command with its command that shows one object. The combined
// command runs "list" if "list" accepts the arguments and flags.
func listOrShow(group *cobra.Command, showVerb string) *cobra.Command {
	list := mustFindCommand(group, "list")
	show := mustFindCommand(group, showVerb)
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
			return kit.Usagef("--%s applies only to lists: omit the flag or the name", flag)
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

// copyValues copies the values that the user has set from one flag set to another.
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
