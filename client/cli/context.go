package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/contexts"
)

func (a *app) contextCommand() *cobra.Command {
	use := a.changeContextCommand("use", "Set the current context", "current context: %s\n", func(f *contexts.File, name string) { f.Current = name })
	remove := a.changeContextCommand("delete", "Delete a context and the token that login stored", "context %s deleted; its credentials are not revoked\n", (*contexts.File).Delete)
	cmd := group("context", "Switch between clusters", a.listContextsCommand(), a.currentContextCommand(), use, remove)
	cmd.Aliases = []string{"contexts", "config"}
	cmd.Long = `Switch between clusters. A context is a name for servers and credentials;
keysteward login creates one. Contexts are in ~/.keysteward/config, or in the
file that KEYSTEWARD_CONFIG names.

A command uses the first of: --server or --context, KEYSTEWARD_SERVER,
KEYSTEWARD_CONTEXT, the current context. Servers from a flag or variable never
get the credentials of a context.`
	return cmd
}

func (a *app) changeContextCommand(verb, short, result string, change func(*contexts.File, string)) *cobra.Command {
	return &cobra.Command{
		Use: verb + " CONTEXT", Short: short, Aliases: []string{verb + "-context"}, Args: oneArgument("context"),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := contexts.Update(cmd.Context(), contexts.Path(a.lookupEnv), func(f *contexts.File) error {
				if _, err := findContext(f, args[0]); err != nil {
					return err
				}
				change(f, args[0])
				return nil
			})
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), result, args[0])
				a.warnOfVariables(cmd)
			}
			return err
		},
	}
}

func (a *app) listContextsCommand() *cobra.Command {
	o := &output{}
	cmd := &cobra.Command{
		Use: "list", Short: "List contexts", Aliases: []string{"get-contexts"}, Args: noArguments,
		RunE: o.checked(func(cmd *cobra.Command, _ []string) error {
			file, err := a.readContexts()
			if err != nil {
				return err
			}
			defer a.warnOfVariables(cmd)
			return o.print(cmd.OutOrStdout(), file, func(g *grid) {
				g.header("NAME", "CURRENT", "SERVERS")
				for _, c := range file.Contexts {
					g.row(c.Name, yesNo(c.Name == file.Current), strings.Join(c.Servers, ", "))
				}
				if len(file.Contexts) == 0 {
					g.note("no contexts: create one with keysteward login")
				}
			})
		}),
	}
	o.addTo(cmd)
	o.addListFlags(cmd)
	return cmd
}

func (a *app) currentContextCommand() *cobra.Command {
	return &cobra.Command{
		Use: "current", Short: "Print the name of the current context", Aliases: []string{"current-context"}, Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := a.readContexts()
			if err != nil {
				return err
			}
			if file.Current == "" {
				return errors.New("no current context: set one with keysteward login or keysteward context use")
			}
			fmt.Fprintln(cmd.OutOrStdout(), oneLine(file.Current))
			a.warnOfVariables(cmd)
			return nil
		},
	}
}

// warnOfVariables keeps users from changing another cluster than they think.
func (a *app) warnOfVariables(cmd *cobra.Command) {
	var set []string
	for _, name := range []string{EnvName("server"), EnvName(flagContext), tokenVariable, EnvName("token-file"), EnvName("client-cert")} {
		if value, _ := a.lookupEnv(name); value != "" {
			set = append(set, name)
		}
	}
	if len(set) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: variables override the current context: unset %s\n", strings.Join(set, " "))
	}
}
