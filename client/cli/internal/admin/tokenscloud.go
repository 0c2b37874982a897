package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// cloudName is the value of --cloud in the token commands: PROJECT/CLOUD, or only CLOUD, which leaves project empty.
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

// limitToCloud validates the flags --cloud and --user, and restricts the new token's grant to that logical cloud and user.
func (f *tokensCreateFlags) limitToCloud(cmd *cobra.Command, grant *client.TokenGrant) error {
	if f.cloud.cloud == "" {
		userWithoutProject := grant.Role == wire.TokenRoleUser && len(grant.Projects) != 1
		if f.user != "" || userWithoutProject {
			return kit.Usagef("--role user and --user need --cloud PROJECT/CLOUD")
		}
		return kit.RequireFlags(cmd, "role")
	}
	grant.Role = cmp.Or(grant.Role, wire.TokenRoleUser)
	grant.Cloud = f.cloud.cloud
	grant.User = f.user
	if project := f.cloud.project; project != "" && !slices.Contains(grant.Projects, project) {
		grant.Projects = append(grant.Projects, project)
	}
	if grant.Role != wire.TokenRoleUser || len(grant.Projects) != 1 || len(grant.Namespaces) > 0 {
		return kit.Usagef("--cloud needs the role user and PROJECT/CLOUD, without other projects or namespaces")
	}
	return kit.RejectEmptyLimits(cmd, "user")
}

func projectsOf(t wire.Token) string {
	projects := strings.Join(t.Projects, ",")
	if t.Cloud == "" {
		return projects
	}
	return projects + "/" + t.Cloud + " as " + t.User
}
