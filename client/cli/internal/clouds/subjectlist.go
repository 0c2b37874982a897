package clouds

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

// listedSubject is a user, group or ClusterRole of a logical cloud.
type listedSubject struct {
	Project  string             `json:"project"`
	Cloud    string             `json:"cloud"`
	Name     string             `json:"name"`
	Identity wire.CloudIdentity `json:"identity,omitzero"`
	// Roles are the ClusterRoles of a user or group.
	Roles []string `json:"roles,omitempty"`
	// Users and Groups have a ClusterRole. If both are empty, all do.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
}

func usersOf(s wire.LogicalCloudSpec) []listedSubject {
	// A cloud of level 0 has no user.
	names := slices.DeleteFunc(cloudfile.Users(s), func(name string) bool { return name == "" })
	users := withRoles(s, names, func(r wire.CloudClusterRole) []string { return r.Users })
	for i, user := range users {
		users[i].Identity = s.Identities[user.Name]
	}
	return users
}

func groupsOf(s wire.LogicalCloudSpec) []listedSubject {
	return withRoles(s, s.Groups, func(r wire.CloudClusterRole) []string { return r.Groups })
}

func withRoles(s wire.LogicalCloudSpec, names []string, holders func(wire.CloudClusterRole) []string) []listedSubject {
	return kit.Each(names, func(name string) listedSubject {
		subject := listedSubject{Name: name}
		for _, role := range s.ClusterRoles {
			forAll := len(role.Users)+len(role.Groups) == 0
			if forAll || slices.Contains(holders(role), name) {
				subject.Roles = append(subject.Roles, role.Name)
			}
		}
		return subject
	})
}

func rolesOf(s wire.LogicalCloudSpec) []listedSubject {
	return kit.Each(s.ClusterRoles, func(r wire.CloudClusterRole) listedSubject {
		return listedSubject{Name: r.Name, Users: r.Users, Groups: r.Groups}
	})
}

func subjectListCommand(a *kit.App, what string, subjectsOf func(wire.LogicalCloudSpec) []listedSubject) *cobra.Command {
	l := &kit.Listing{}
	kinds := append(slices.Clone(cloudParents), what)
	use := "list " + kit.OptionalWords(kit.Each(kinds, placeholder))
	return l.List(a, use, "List the "+what+"s of logical clouds", optionalArguments(kinds...),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			parents := args[:min(len(args), len(cloudParents))]
			clouds, err := cloudsAt(ctx, c, parents)
			if err != nil {
				return err
			}
			list := []listedSubject{}
			for _, cloud := range clouds {
				for _, subject := range subjectsOf(cloud.object.Spec) {
					subject.Project = cloud.parents[0]
					subject.Cloud = cloud.object.Metadata.Name
					list = append(list, subject)
				}
			}
			list, err = kit.Named(list, args[len(parents):], what, func(s listedSubject) []string { return []string{s.Name} })
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) { subjectTable(g, what, list, len(parents) < len(cloudParents)) })
		})
}

// cloudsAt returns all logical clouds, those of a project, or one.
func cloudsAt(ctx context.Context, c *client.Client, path []string) ([]placed[wire.LogicalCloud], error) {
	if len(path) < len(cloudParents) {
		return CloudKind().allBelow(ctx, c, path)
	}
	cloud, err := c.LogicalClouds(path[0]).Get(ctx, path[1])
	return []placed[wire.LogicalCloud]{{path[:1], cloud}}, err
}

func subjectTable(g *kit.Grid, what string, list []listedSubject, withParents bool) {
	titles := []any{"NAME", "ROLES"}
	cells := func(s listedSubject) []any { return []any{s.Name, strings.Join(s.Roles, ",")} }
	switch what {
	case "role":
		titles = []any{"NAME", "FOR"}
		cells = func(s listedSubject) []any {
			return []any{s.Name, cmp.Or(subjectsText(s.Users, s.Groups), "all")}
		}
	case "user":
		titles = []any{"NAME", "ROLES", "IDENTITY"}
		cells = func(s listedSubject) []any {
			return []any{s.Name, strings.Join(s.Roles, ","), identityText(s.Identity)}
		}
	}
	if !withParents {
		g.Header(titles...)
		for _, s := range list {
			g.Row(cells(s)...)
		}
		return
	}
	// The cloud has its own column, because these names can have slashes themselves.
	g.Header(append([]any{"CLOUD"}, titles...)...)
	g.NameCells = 2
	for _, s := range list {
		g.Row(append([]any{s.Project + "/" + s.Cloud}, cells(s)...)...)
	}
}
