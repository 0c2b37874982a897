package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type tokensListFlags struct {
	kit.Listing

	cloud cloudName
}

func (l *tokensListFlags) command(a *kit.App) *cobra.Command {
	cmd := l.ByNamespace(l.List(a, "list [TOKEN]", "List access tokens",
		kit.OptionalArgument("token ID or name"), l.run))
	l.ByState(cmd, []string{"active", "expired", "suspended"})
	cmd.Flags().Var(&l.cloud, "cloud", "list only the tokens of this cloud's users; operators may use this flag too")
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
		g.Header("ID", "NAME", "ROLE", "NAMESPACES", "PROJECTS", "EXPIRES", "CREATED", "BY", "LAST USED", "POOLS")
		g.OmitIfAll("POOLS", "")
		for _, t := range list {
			g.Row(t.ID, t.Name, t.Role, namespacesOf(t), projectsOf(t), expiryText(t),
				t.Created.UTC().Format(time.RFC3339), t.CreatedBy, dateText(t.LastUsed), strings.Join(t.Pools, ","))
		}
		g.Note("%s, not including those in the servers' --token-hashes", format.Plural(len(list), "token"))
		if slices.ContainsFunc(list, func(t wire.Token) bool { return t.LastUsed.IsZero() }) {
			g.Note("An unknown last use does not prove that a token is unused: the times of use are lost when all " +
				"nodes stop, and use for signing only may not be recorded.")
		}
	})
}

// dateText formats a time that the servers may not know.
func dateText(t time.Time) string {
	if t.IsZero() {
		return "unknown"
	}
	return t.UTC().Format(time.RFC3339)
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
			": the first cloud that its holder requests (use --cloud to choose it yourself)"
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

func projectsOf(t wire.Token) string {
	projects := strings.Join(t.Projects, ",")
	if t.Cloud == "" {
		return projects
	}
	return projects + "/" + t.Cloud + " as " + t.User
}
