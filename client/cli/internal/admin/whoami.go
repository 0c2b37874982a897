package admin

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// identity is the JSON output of whoami and login.
type identity struct {
	wire.Session
	Context string   `json:"context,omitempty"`
	Servers []string `json:"servers"`
}

func WhoamiCommand(a *kit.App) *cobra.Command {
	l := &listing{}
	return l.Command(a, "whoami", "Show the name, role and limits of your credentials", kit.NoArguments, l.whoami)
}

func (l *listing) whoami(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	session, err := c.Session(ctx)
	if err != nil {
		return err
	}
	caller := identity{Session: session, Context: l.Saved.Name, Servers: l.Servers}
	return l.Print(cmd.OutOrStdout(), caller, func(g *kit.Grid) {
		limit := func(kind string, names []string) {
			if len(names) > 0 {
				g.Row("limited to "+kind, strings.Join(names, ", "))
			}
		}
		g.Row("name", session.Name)
		g.Row("role", session.Role)
		limit("namespaces", session.Namespaces)
		limit("pools", session.Pools)
		limit("projects", session.Projects)
		g.Row("credential", session.Method)
		if !session.Expires.IsZero() {
			g.Row("signed in until", kit.TimeText(session.Expires))
		}
		g.Row("context", l.Saved.Name)
		g.Row("servers", strings.Join(l.Servers, ", "))
	})
}
