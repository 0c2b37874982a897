package admin

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/contexts"
)

func LogoutCommand(a *kit.App) *cobra.Command {
	return &cobra.Command{
		Use:   "logout [CONTEXT]",
		Short: "Remove the credentials from a context",
		Long: `Remove the credentials from CONTEXT, or from the current context, and delete the
token that login stored. Your own token and certificate files are kept, and the
context keeps its servers for the next keysteward login. A context from login
--kubernetes is deleted, because it needs no credentials. After login --sso, the
command deletes the session and the tokens that kubectl obtained with it.

The command needs no server and revokes nothing: see keysteward tokens revoke.`,
		Args: kit.OptionalArgument("context"),
		RunE: func(cmd *cobra.Command, args []string) error { return logout(cmd, a, args) },
	}
}

func logout(cmd *cobra.Command, a *kit.App, args []string) error {
	var before contexts.Context
	err := contexts.Update(cmd.Context(), contexts.Path(a.LookupEnv), func(file *contexts.File) (err error) {
		selected, _ := a.LookupEnv(kit.EnvName(kit.FlagContext))
		name := cmp.Or(selected, file.Current)
		if len(args) > 0 {
			name = args[0]
		} else if name == "" {
			return errors.New("no current context: name a context from keysteward context list")
		}
		before, err = kit.FindContext(file, name)
		if err == nil {
			file.RemoveCredentials(name)
		}
		return err
	})
	if err != nil {
		return err
	}
	sentence := "logged out of context %s; its credentials are not revoked\n"
	if before.Kubernetes.IsSet() {
		sentence = "logged out, and context %s deleted; your access to Kubernetes is not revoked\n"
	} else if before.TokenFile == "" && before.ClientCert == "" {
		sentence = "nothing to do: context %s has no credentials\n"
	}
	kit.SetResult(cmd, kit.Fields{"context": before.Name})
	fmt.Fprintf(cmd.OutOrStdout(), sentence, before.Name)
	warnIfContextOverridden(a, cmd)
	return nil
}
