package admin

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

var tokenRoles = []string{
	string(wire.TokenRoleAdmin), string(wire.TokenRoleOperator), string(wire.TokenRoleAuditor),
	string(wire.TokenRoleViewer), string(wire.TokenRoleUser), string(wire.TokenRolePod),
}

func TokensCommand(a *kit.App) *cobra.Command {
	list := &tokensListFlags{}
	extend := &tokensExtendFlags{}
	revoke := &tokensRevokeFlags{}
	confirm := &tokensConfirmFlags{}
	return kit.Group("tokens", "Manage access tokens",
		createTokenCommand(a), list.command(a), extend.command(a),
		revoke.command(a), confirm.command(a))
}

var tokenID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// tokenIDs resolves IDs and names of access tokens to IDs. An argument that looks like an ID is
// never treated as a name. Otherwise a repeated revocation could revoke another token whose name is
// the revoked token's ID.
func tokenIDs(ctx context.Context, c *client.Client, cloud cloudName, args []string) ([]string, error) {
	if err := rejectSecrets(args); err != nil {
		return nil, err
	}
	list := sync.OnceValues(func() ([]wire.Token, error) { return cloud.tokens(ctx, c) })
	ids := slices.Clone(args)
	for i, arg := range args {
		if tokenID.MatchString(arg) {
			continue
		}
		tokens, err := list()
		if err != nil {
			return nil, err
		}
		ids[i], err = idOfName(tokens, arg)
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func idOfName(tokens []wire.Token, name string) (string, error) {
	var ids []string
	for _, t := range tokens {
		if t.Name == name {
			ids = append(ids, t.ID)
		}
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("no token has the ID or name %.80q: see keysteward tokens list", name)
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("%d tokens have the name %s: give one of their IDs, %s",
		len(ids), name, strings.Join(ids, ", "))
}

// rejectSecrets returns an error if a token was given in place of its ID.
func rejectSecrets(ids []string) error {
	if slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(id, "kst_") }) {
		return kit.Usagef("this is a token, not its ID: see keysteward tokens list for the ID. Revoke the token, " +
			"because other users can read command lines")
	}
	return nil
}

// cloudName is the value of --cloud in the token commands: PROJECT/CLOUD, or only CLOUD, which
// leaves project empty.
type cloudName struct{ project, cloud string }

func (n *cloudName) String() string { return strings.TrimPrefix(n.project+"/"+n.cloud, "/") }

func (*cloudName) Type() string { return "PROJECT/CLOUD" }

func (n *cloudName) Set(text string) (err error) {
	n.project, n.cloud, err = kit.CutParent(text, "project")
	return err
}

func (n *cloudName) check() error {
	if n.project == "" {
		return kit.Usagef("--cloud %q: expected PROJECT/CLOUD", n.cloud)
	}
	return nil
}

func (n *cloudName) tokens(ctx context.Context, c *client.Client) ([]wire.Token, error) {
	if n.cloud == "" {
		return c.Tokens(ctx)
	}
	if err := n.check(); err != nil {
		return nil, err
	}
	return c.CloudTokens(ctx, n.project, n.cloud)
}

func (n *cloudName) revoke(ctx context.Context, c *client.Client, id string) error {
	if n.cloud == "" {
		return c.RevokeToken(ctx, id)
	}
	if err := n.check(); err != nil {
		return err
	}
	return c.RevokeCloudToken(ctx, n.project, n.cloud, id)
}
