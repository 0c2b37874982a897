package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

type tokensRevokeFlags struct {
	kit.Connection

	cloud cloudName
}

func (f *tokensRevokeFlags) command(a *kit.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "revoke TOKEN",
		Short: "Revoke an access token",
		Long: `Revoke an access token, by name or ID from keysteward tokens list. The leader rejects it at
once, other servers as soon as they receive the change. A server that is disconnected
from the others still answers stale reads (/assignments, --consistency stale) with this
token, but changes nothing and discloses no secret.

` + kit.ExitHelp,
		Args: kit.OneArgument("token ID or name"),
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().Var(&f.cloud, "cloud", "logical cloud of a token with the role user; required for operators")
	kit.WithoutVariable(cmd, "cloud")
	return cmd
}

func (f *tokensRevokeFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	ids, err := tokenIDs(ctx, c, f.cloud, args)
	if err != nil {
		return err
	}
	if err := f.cloud.revoke(ctx, c, ids[0]); err != nil {
		return err
	}
	f.Done(cmd, kit.Fields{"revoked": ids[0]}, "token %s revoked", ids[0])
	return nil
}
