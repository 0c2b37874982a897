package admin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/contexts"
)

func ContextCommand(a *kit.App) *cobra.Command {
	use := changeContextCommand(a, "use", "Set the current context", "current context: %s\n",
		func(f *contexts.File, name string) { f.Current = name })
	remove := changeContextCommand(a, "delete", "Delete a context and the token that login stored",
		"context %s deleted; its credentials are not revoked\n", (*contexts.File).Delete)
	cmd := kit.Group("context", "Switch between clusters", listContextsCommand(a),
		currentContextCommand(a), use, remove)
	cmd.Aliases = []string{"contexts", "config"}
	cmd.Long = `Switch between clusters. A context is a name for servers and credentials;
keysteward login creates one. Contexts are in ~/.keysteward/config, or in the
file that KEYSTEWARD_CONFIG names.

A command uses the first of: --server or --context, KEYSTEWARD_SERVER,
KEYSTEWARD_CONTEXT, the current context. Servers from a flag or variable never
get the credentials of a context.`
	return cmd
}

func changeContextCommand(a *kit.App, verb, short, result string, change func(*contexts.File, string)) *cobra.Command {
	return &cobra.Command{
		Use: verb + " CONTEXT", Short: short, Aliases: []string{verb + "-context"}, Args: kit.OneArgument("context"),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := contexts.Update(cmd.Context(), contexts.Path(a.LookupEnv), func(f *contexts.File) error {
				if _, err := kit.FindContext(f, args[0]); err != nil {
					return err
				}
				change(f, args[0])
				return nil
			})
			if err == nil {
				kit.SetResult(cmd, kit.Fields{"context": args[0]})
				fmt.Fprintf(cmd.OutOrStdout(), result, args[0])
				warnIfContextOverridden(a, cmd)
			}
			return err
		},
	}
}

func listContextsCommand(a *kit.App) *cobra.Command {
	o := &kit.Output{}
	cmd := &cobra.Command{
		Use:     "list [CONTEXT]",
		Short:   "List contexts",
		Aliases: []string{"get-contexts"},
		Args:    kit.OptionalArgument("context"),
		RunE: o.Checked(func(cmd *cobra.Command, args []string) error {
			file, err := a.ReadContexts()
			if err != nil {
				return err
			}
			file.Contexts, err = kit.Named(file.Contexts, args, "context",
				func(c contexts.Context) []string { return []string{c.Name} })
			if err != nil {
				return err
			}
			defer warnIfContextOverridden(a, cmd)
			return o.Print(cmd.OutOrStdout(), file, func(g *kit.Grid) {
				g.Header("NAME", "CURRENT", "SERVERS")
				for _, c := range file.Contexts {
					g.Row(c.Name, kit.YesNo(c.Name == file.Current), strings.Join(c.Servers, ", "))
				}
				if len(file.Contexts) == 0 {
					g.Note("no contexts: create one with keysteward login")
				}
			})
		}),
	}
	o.AddTo(cmd)
	o.AddListFlags(cmd)
	return cmd
}

func currentContextCommand(a *kit.App) *cobra.Command {
	return &cobra.Command{
		Use:     "current",
		Short:   "Print the name of the current context",
		Aliases: []string{"current-context"},
		Args:    kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := a.ReadContexts()
			if err != nil {
				return err
			}
			if file.Current == "" {
				return errors.New("no current context: set one with keysteward login or keysteward context use")
			}
			kit.SetResult(cmd, kit.Fields{"context": file.Current})
			fmt.Fprintln(cmd.OutOrStdout(), kit.OneLine(file.Current))
			warnIfContextOverridden(a, cmd)
			return nil
		},
	}
}

// warnIfContextOverridden warns if environment variables override the current context. Users could
// otherwise change the wrong cluster.
func warnIfContextOverridden(a *kit.App, cmd *cobra.Command) {
	var set []string
	for _, name := range []string{
		kit.EnvName("server"), kit.EnvName(kit.FlagContext), kit.TokenVariable,
		kit.EnvName("token-file"), kit.EnvName("client-cert"),
	} {
		if value, _ := a.LookupEnv(name); value != "" {
			set = append(set, name)
		}
	}
	if len(set) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: environment variables override the current context: unset %s\n",
			strings.Join(set, " "))
	}
}
