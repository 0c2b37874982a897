package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

var tokenRoles = []string{
	string(wire.TokenRoleAdmin), string(wire.TokenRoleOperator), string(wire.TokenRoleViewer),
	string(wire.TokenRoleUser), string(wire.TokenRolePod),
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
		Long: `Create an access token. It is generated locally and printed once, on standard output, or
with --out written to a new file that only you can read. The cluster receives only its
SHA-256 hash.

Roles: an admin may do everything, an operator may allocate and release keys, a viewer
may read. With --namespace, --pool or --project the token is valid only for these, and not
for requests about the whole cluster. Pods in Kubernetes need no access token: they
authenticate with their projected service-account token.

Elsewhere a validator gets the role pod (--pod, --max-keys): it may request and release
that pod's keys with the remote signer, sign with them, and nothing else.

A user may get the kubeconfigs of one user of one logical cloud (--cloud, --user), and
nothing else. Operators may create these tokens too. With --project instead of --cloud,
the holder chooses: the first cloud that they request becomes the token's only one.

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
	flags.Var(&f.cloud, "cloud", "for the role user, which it implies: the logical cloud")
	flags.StringVar(&f.user, "user", "", "with --cloud: user of the cloud (default: its first one)")
	flags.StringVar(&f.pod, "pod", "",
		"for the role pod, which it implies: NAMESPACE/NAME, or a NAME in --namespace or in default")
	flags.IntVar(&f.maxKeys, "max-keys", 0, "with --pod: maximum keys that it may request (required)")
	flags.StringVar(&f.expiresIn, "expires-in", "90d", "validity, such as 12h or 30d; 0: no expiry")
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
	for flag, list := range map[string][]string{"namespace": f.namespaces, "project": f.projects, "pool": f.pools} {
		givenEmpty := len(list) == 0 && cmd.Flags().Changed(flag)
		if slices.Contains(list, "") || givenEmpty {
			return grant, kit.Usagef("--%s is empty: omit it for no limit", flag)
		}
	}
	var err error
	grant.Expires, err = kit.ExpiryAfter(f.expiresIn)
	return grant, err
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

type tokensListFlags struct {
	kit.Listing

	cloud cloudName
}

func (l *tokensListFlags) command(a *kit.App) *cobra.Command {
	cmd := l.ByNamespace(l.List(a, "list [TOKEN]", "List access tokens",
		kit.OptionalArgument("token ID or name"), l.run))
	l.ByState(cmd, []string{"active", "expired", "suspended"})
	cmd.Flags().Var(&l.cloud, "cloud", "list only the tokens of this cloud's users, which operators may too")
	kit.WithoutVariable(cmd, "cloud")
	return cmd
}

func (l *tokensListFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if err := rejectSecrets(args); err != nil {
		return err
	}
	list, err := l.cloud.tokens(ctx, c)
	if err != nil {
		return err
	}
	list, err = kit.Named(list, args, "token", func(t wire.Token) []string { return []string{t.ID, t.Name} })
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(t wire.Token) bool {
		ofOtherNamespace := l.OnlyNamespace != "" && !slices.Contains(t.Namespaces, l.OnlyNamespace)
		return !l.HasState(tokenState(t)) || ofOtherNamespace
	})
	return l.Print(cmd.OutOrStdout(), wire.TokenList{Tokens: list}, func(g *kit.Grid) {
		g.Header("ID", "NAME", "ROLE", "NAMESPACES", "PROJECTS", "EXPIRES", "CREATED", "BY", "POOLS")
		g.OmitIfAll("POOLS", "")
		for _, t := range list {
			g.Row(t.ID, t.Name, t.Role, namespacesOf(t), projectsOf(t), expiryText(t),
				t.Created.UTC().Format(time.RFC3339), t.CreatedBy, strings.Join(t.Pools, ","))
		}
		g.Note("%s, without those of the servers' --token-hashes", format.Plural(len(list), "token"))
	})
}

func namespacesOf(t wire.Token) string {
	return joinNonEmpty("/", strings.Join(t.Namespaces, ","), t.Pod)
}

func tokenState(t wire.Token) string {
	switch {
	case t.Suspended:
		return "suspended"
	case t.Expired:
		return "expired"
	}
	return "active"
}

func expiryText(t wire.Token) string {
	switch {
	case t.Revoked:
		return "suspended, and revoked after the backup"
	case t.Suspended:
		return "suspended by a restore"
	case t.Expires.IsZero():
		return "never"
	case t.Expired:
		return t.Expires.UTC().Format(time.RFC3339) + " (expired)"
	}
	return t.Expires.UTC().Format(time.RFC3339)
}

func limitsOf(t wire.Token) string {
	switch {
	case t.Pod != "":
		return ", limited to pod " + namespacesOf(t) + " with at most " + format.Plural(t.MaxKeys, "key")
	case t.Cloud != "":
		return ", limited to " + projectsOf(t)
	case t.Role == wire.TokenRoleUser:
		return ", for ANY ONE cloud of project " + projectsOf(t) +
			": the first that its holder requests (choose it yourself with --cloud)"
	}
	var text string
	if len(t.Namespaces) > 0 {
		text += ", limited to the namespaces " + strings.Join(t.Namespaces, ", ")
	}
	if len(t.Projects) > 0 {
		text += ", limited to the projects " + strings.Join(t.Projects, ", ")
	}
	return text
}

func poolLimitOf(t wire.Token) string {
	if len(t.Pools) == 0 {
		return ""
	}
	return ", limited to the pools " + strings.Join(t.Pools, ", ")
}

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
	cmd.Flags().Var(&f.cloud, "cloud", "logical cloud of a token with the role user; operators need it")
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
			"because others can read command lines")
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
		Long: `Postpone the expiry of access tokens, by name or ID from keysteward status or keysteward
tokens list, or with --all-pods for every token of the role pod. The secrets stay the
same, so validators need neither a new file nor a restart.

An expired token becomes valid again: revoke it instead if others may know it. A token
that is already valid for longer stays unchanged, and one that a restore has suspended
stays suspended. If one ID is unknown, no token is changed.

` + kit.ExitHelp,
		Example: `  keysteward tokens extend ci --expires-in 30d
  keysteward tokens extend --all-pods`,
		Args: f.checkArguments,
		RunE: f.Checked(f.With(a, f.run)),
	}
	f.Connection.AddTo(cmd, kit.DefaultTimeout)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.expiresIn, "expires-in", "90d", "validity from now, such as 12h or 30d; 0: no expiry")
	flags.BoolVar(&f.allPods, "all-pods", false, "extend every token of the role pod that has not expired")
	flags.StringVarP(&f.namespace, "namespace", "n", "", "with --all-pods: only the pods of this namespace")
	flags.BoolVar(&f.includeExpired, "include-expired", false, "with --all-pods: also the expired tokens")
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
	if err := rejectSecrets(ids); err != nil {
		return err
	}
	return kit.RejectEmptyLimits(cmd, "namespace")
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
			g.Note("tokens that were already valid for longer are unchanged")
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
			"no token of a pod matches: see keysteward tokens list; expired ones need --include-expired")
	}
	return ids, nil
}
