package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

type tokensExtendFlags struct {
	kit.Connection
	kit.Output

	expiresIn, namespace    string
	allPods, includeExpired bool
}

func (f *tokensExtendFlags) command(a *kit.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "extend (TOKEN... | --all-pods)",
		Short: "Postpone the expiry of access tokens",
		Long: `Postpone the expiry of access tokens, by name or ID from keysteward status or
keysteward tokens list. --all-pods selects every token with the role pod. The secrets stay
the same, so validators need neither a new file nor a restart. --expires-in 0 removes the
expiry.

An expired token becomes valid again: revoke it instead if others may know it. A token with
a later expiry is not changed, and a token that a restore has suspended stays suspended. If
any ID is unknown, no token is changed.

` + kit.ExitHelp,
		Example: `  keysteward tokens extend ci --expires-in 30d
  keysteward tokens extend --all-pods --expires-in 0`,
		Args: f.checkArguments,
		RunE: f.Checked(f.With(a, f.run)),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.expiresIn, "expires-in", defaultValidity, "validity from now, such as 12h or 30d; 0: no expiry")
	flags.BoolVar(&f.allPods, "all-pods", false, "extend every token of the role pod that has not expired")
	flags.StringVarP(&f.namespace, "namespace", "n", "",
		"with --all-pods: extend only the tokens of pods in this namespace")
	flags.BoolVar(&f.includeExpired, "include-expired", false, "with --all-pods: extend expired tokens too")
	kit.WithoutVariable(cmd, "all-pods")
	kit.WithoutVariable(cmd, "namespace")
	kit.WithoutVariable(cmd, "include-expired")
	return cmd
}

func (f *tokensExtendFlags) checkArguments(cmd *cobra.Command, ids []string) error {
	switch {
	case f.allPods == (len(ids) > 0):
		return kit.Usagef("%s needs either token IDs or --all-pods: see keysteward tokens list", kit.CommandPath(cmd))
	case !f.allPods && (f.namespace != "" || f.includeExpired):
		return kit.Usagef("--namespace and --include-expired need --all-pods")
	}
	return rejectSecrets(ids)
}

func (f *tokensExtendFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, names []string) error {
	expires, err := kit.ExpiryAfter(f.expiresIn)
	if err != nil {
		return err
	}
	ids, err := tokenIDs(ctx, c, cloudName{}, names)
	if err != nil {
		return err
	}
	if f.allPods {
		ids, err = f.tokensOfPods(ctx, c)
		if err != nil {
			return err
		}
	}
	tokens, err := c.ExtendTokens(ctx, ids, expires)
	if err != nil {
		return err
	}
	return f.Print(cmd.OutOrStdout(), wire.TokenList{Tokens: tokens}, func(g *kit.Grid) {
		g.Header("ID", "NAME", "ROLE", "NAMESPACES", "EXPIRES")
		for _, t := range tokens {
			g.Row(t.ID, t.Name, t.Role, namespacesOf(t), expiryText(t))
		}
		if slices.ContainsFunc(tokens, func(t wire.Token) bool { return !t.Expires.Equal(expires) }) {
			g.Note("tokens with a later expiry were not changed")
		}
	})
}

// tokensOfPods returns the IDs of the tokens that --all-pods selects.
func (f *tokensExtendFlags) tokensOfPods(ctx context.Context, c *client.Client) (ids []string, _ error) {
	tokens, err := c.Tokens(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range tokens {
		inNamespace := f.namespace == "" || slices.Contains(t.Namespaces, f.namespace)
		if t.Role == wire.TokenRolePod && inNamespace && (!t.Expired || f.includeExpired) {
			ids = append(ids, t.ID)
		}
	}
	if len(ids) == 0 {
		return nil, errors.New(
			"no pod token matches: see keysteward tokens list, and add --include-expired for expired tokens")
	}
	return ids, nil
}
