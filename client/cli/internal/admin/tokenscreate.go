package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const defaultValidity = "90d"

type tokensCreateFlags struct {
	kit.Connection
	kit.Output

	role, user, pod      string
	maxKeys              int
	cloud                cloudName
	namespaces, projects []string
	pools                []string
	expiresIn            string
	out                  string
}

func createTokenCommand(a *kit.App) *cobra.Command {
	f := &tokensCreateFlags{}
	cmd := &cobra.Command{
		Use:   "create NAME --role ROLE",
		Short: "Create an access token",
		Long: `Create an access token. It is generated locally and printed once on standard output. --out
writes it to a new file instead, which only you can read. The cluster receives only its
SHA-256 hash.

Roles: an admin may do everything, an operator may allocate and release keys, a viewer
may read, and an auditor may also read the audit records and list tokens. With --namespace,
--pool or --project the token is valid only for these, and not for requests about the whole
cluster, such as those for audit records. Pods in Kubernetes need no access token: they
authenticate with their projected service-account token.

Outside Kubernetes, give a validator the role pod (--pod, --max-keys). It may only request
and release that pod's keys for the remote signer, and sign with them. Such a token is
valid until you revoke it, unless you give --expires-in.

The role user may only get the kubeconfigs of one user of one logical cloud (--cloud,
--user). Operators may create these tokens too. With --project instead of --cloud, the token
is bound to the first cloud that its holder requests.

` + kit.ExitHelp,
		Example: `  keysteward tokens create ci --role operator --namespace staking --out ci.token
  keysteward tokens create validator-0 --pod staking/validator-0 --max-keys 4
  keysteward tokens create bob --cloud shop/web --user bob`,
		Args: kit.OneArgument("name"),
		RunE: f.Checked(f.With(a, f.run)),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.role, "role", "", strings.Join(tokenRoles, ", ")+" (required)")
	flags.StringSliceVarP(&f.namespaces, "namespace", "n", nil, "limit the token to these pod namespaces")
	flags.StringSliceVar(&f.projects, "project", nil, "limit the token to these projects of logical clouds")
	flags.StringSliceVar(&f.pools, "pool", nil, "limit the token to the keys of these pools (repeatable)")
	flags.Var(&f.cloud, "cloud", "limit the token to this logical cloud; implies --role user")
	flags.StringVar(&f.user, "user", "", "with --cloud: user of the cloud (default: its first one)")
	flags.StringVar(&f.pod, "pod", "",
		"limit the token to this pod: NAMESPACE/NAME, or NAME in --namespace or \"default\"; implies --role pod")
	flags.IntVar(&f.maxKeys, "max-keys", 0, "with --pod: maximum number of keys that the pod may request (required)")
	flags.StringVar(&f.expiresIn, "expires-in", "",
		"validity, such as 12h or 30d; 0: no expiry (default: 0 for the role pod, otherwise "+defaultValidity+")")
	flags.StringVar(&f.out, "out", "", "write the token to this new file")
	kit.Complete(cmd, "role", tokenRoles...)
	_ = cmd.MarkFlagFilename("out")
	kit.AllowStdout(cmd, "")
	kit.WithoutVariable(cmd, "cloud")
	kit.WithoutVariable(cmd, "user")
	kit.WithoutVariable(cmd, "pod")
	kit.WithoutVariable(cmd, "pool")
	return cmd
}

func (f *tokensCreateFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) (err error) {
	grant, err := f.grant(cmd, args[0])
	if err != nil {
		return err
	}
	token := client.NewToken()
	// The file is written before the token is registered, so that a failed write cannot lose a
	// valid token.
	if f.out != "" {
		if err := kit.CreateFile(f.out, []byte(token+"\n"), 0o600); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
		defer func() {
			if err != nil && !errors.Is(err, client.ErrOutcomeUnknown) {
				_ = os.Remove(f.out)
			}
		}()
	}
	created, err := c.CreateToken(ctx, token, grant)
	if err != nil {
		return err
	}
	if err := f.show(cmd, created, token); err != nil {
		return f.revokeUnprinted(ctx, c, created.ID, err)
	}
	return nil
}

// revokeUnprinted revokes a token that could not be printed, so that a failed command leaves no
// valid token behind.
func (f *tokensCreateFlags) revokeUnprinted(ctx context.Context, c *client.Client, id string, cause error) error {
	var err error
	if f.cloud.cloud != "" {
		err = c.RevokeCloudToken(ctx, f.cloud.project, f.cloud.cloud, id)
	} else {
		err = c.RevokeToken(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("token %s could not be printed (%w) and may still be valid: revoke it: %w", id, cause, err)
	}
	return fmt.Errorf("token %s could not be printed, and was revoked: %w", id, cause)
}

func (f *tokensCreateFlags) show(cmd *cobra.Command, created wire.Token, token client.Token) error {
	if f.out == "" && f.Form == kit.OutputTable {
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), string(token)); err != nil {
			return err
		}
	}
	if f.Form == kit.OutputTable {
		if !f.Quiet {
			fmt.Fprintln(cmd.ErrOrStderr(),
				kit.OneLine(fmt.Sprintf("token %s of %s with the role %s%s%s; %s",
					created.ID, created.Name, created.Role, limitsOf(created), poolLimitOf(created),
					kit.ExpiryOf(created))))
		}
		return nil
	}
	shown := CreatedToken{Token: created}
	if f.out == "" {
		shown.Secret = string(token)
	}
	return f.Print(cmd.OutOrStdout(), shown, nil)
}

// CreatedToken is the JSON output of "tokens create". No other JSON output of the token commands
// contains the token itself.
type CreatedToken struct {
	wire.Token

	Secret string `json:"token,omitempty"`
}

// grant checks the flags and returns the permissions that they describe. It sends no request.
func (f *tokensCreateFlags) grant(cmd *cobra.Command, name string) (client.TokenGrant, error) {
	grant := client.TokenGrant{
		Name:       name,
		Role:       wire.TokenRole(f.role),
		Namespaces: f.namespaces,
		Projects:   f.projects,
		Pools:      f.pools,
	}
	limit := f.limitToCloud
	if f.pod != "" || f.maxKeys != 0 || grant.Role == wire.TokenRolePod {
		limit = f.limitToPod
	}
	if err := limit(cmd, &grant); err != nil {
		return grant, err
	}
	if !slices.Contains(tokenRoles, string(grant.Role)) {
		return grant, kit.Usagef("--role %q: choose one of %s", f.role, strings.Join(tokenRoles, ", "))
	}
	var err error
	grant.Expires, err = kit.ExpiryAfter(f.validity(cmd, grant.Role))
	return grant, err
}

// validity returns --expires-in or its default. A validator's token has no default end, because
// validators whose tokens were created together would stop together.
func (f *tokensCreateFlags) validity(cmd *cobra.Command, role wire.TokenRole) string {
	switch {
	case cmd.Flags().Changed("expires-in"):
		return f.expiresIn
	case role == wire.TokenRolePod:
		return "0"
	}
	return defaultValidity
}

func (f *tokensCreateFlags) limitToPod(_ *cobra.Command, grant *client.TokenGrant) error {
	grant.Role = cmp.Or(grant.Role, wire.TokenRolePod)
	grant.Pod = f.pod
	grant.MaxKeys = f.maxKeys
	if len(grant.Namespaces) == 0 {
		grant.Namespaces = []string{"default"}
	}
	isComplete := grant.Role == wire.TokenRolePod && f.pod != "" && f.maxKeys >= 1
	hasOtherScope := len(grant.Namespaces) > 1 || len(f.projects) > 0 || f.cloud.cloud != ""
	if !isComplete || hasOtherScope {
		return kit.Usagef(
			"the role pod needs --pod and --max-keys, with at most one --namespace and no project or cloud")
	}
	return nil
}

// limitToCloud validates the flags --cloud and --user, and restricts the new token's grant to that
// logical cloud and user.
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
		return kit.Usagef("--cloud needs a PROJECT/CLOUD and the role user, and allows no other projects or namespaces")
	}
	return nil
}
