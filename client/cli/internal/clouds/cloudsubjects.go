package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

// specEdit changes one entry of a list in a cloud's spec.
type specEdit func(s *wire.LogicalCloudSpec, name string) error

// subjectCommands returns the commands that add or delete a single user, group or ClusterRole of a
// logical cloud. They complement "clouds change", which can only replace a whole list.
func subjectCommands(a *kit.App) []*cobra.Command {
	var grant wire.CloudClusterRole
	addRole := specCommand(a, "add", "ClusterRole", func(s *wire.LogicalCloudSpec, name string) error {
		grant.Name = name
		if at := grantIndex(s, name); at < 0 {
			s.ClusterRoles = append(s.ClusterRoles, grant)
		} else if old := grantText(s.ClusterRoles[at]); old != grantText(grant) {
			return fmt.Errorf("already granted as %s: to change who has the role, "+
				"delete the grant and add it again with all users and groups",
				old)
		}
		return nil
	})
	addRole.Example = "  keysteward clouds roles add shop web edit --users alice --update"
	addRole.Flags().StringSliceVar(&grant.Users, "users", nil,
		"users of the cloud who get the permission (default: all users and groups)")
	addRole.Flags().StringSliceVar(&grant.Groups, "groups", nil,
		"groups of the cloud that get the permission (default: all users and groups)")
	return []*cobra.Command{
		kit.Group("users", "Manage users of logical clouds", subjectListCommand(a, "user", usersOf),
			addUserCommand(a), specCommand(a, "delete", "user", deleteCloudUser)),
		kit.Group("groups", "Manage groups of logical clouds", subjectListCommand(a, "group", groupsOf),
			specCommand(a, "add", "group", addCloudGroup), specCommand(a, "delete", "group", deleteCloudGroup)),
		kit.Group("roles", "Grant existing ClusterRoles in a cloud's namespace", subjectListCommand(a, "role", rolesOf),
			addRole, specCommand(a, "delete", "ClusterRole", deleteGrant)),
	}
}

func specCommand(a *kit.App, verb, what string, edit specEdit) *cobra.Command {
	l := &kit.Listing{}
	change := &cloudChange{}
	short := "Add a " + what + " to a logical cloud"
	past := "added"
	if verb == "delete" {
		short = "Remove a " + what + " from a logical cloud"
		past = "deleted"
	}
	cmd := l.Command(a, verb+" PROJECT CLOUD NAME", short, namedArguments("project", "logical cloud", what),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			if args[2] == "" {
				return kit.Usagef("the name of the %s is empty", what)
			}
			cloud, err := c.LogicalClouds(args[0]).Get(ctx, args[1])
			if err != nil {
				return err
			}
			subject := fmt.Sprintf("%s %s of logical cloud %s/%s", what, args[2], args[0], args[1])
			if err := edit(&cloud.Spec, args[2]); err != nil {
				return fmt.Errorf("%s: %w", subject, err)
			}
			cloud, err = c.LogicalClouds(args[0]).Put(ctx, cloud)
			if err != nil {
				return err
			}
			return cmp.Or(l.PrintResult(cmd.OutOrStdout(), cloud, subject+" "+past),
				change.finish(ctx, cmd, a, c, args, l.Quiet))
		})
	change.addTo(cmd, true)
	return cmd
}

var errNotInCloud = errors.New("not found: see keysteward clouds get")

func addUserCommand(a *kit.App) *cobra.Command {
	var id wire.CloudIdentity
	cmd := specCommand(a, "add", "user", func(s *wire.LogicalCloudSpec, name string) error {
		cloudfile.SetUsers(s, append(cloudfile.Users(*s), name))
		return addIdentity(s, name, id)
	})
	cmd.Example = "  keysteward clouds users add shop web carol --email carol@example.org --update\n" +
		"  keysteward clouds users add shop web developers --group team-web --update"
	cmd.Flags().StringVar(&id.Email, "email", "",
		"verified email address of the person who signs in as this user; "+
			"an existing user loses its access tokens and its certificate")
	cmd.Flags().StringVar(&id.Subject, "subject", "", "the person's subject at the OIDC provider, instead of --email")
	cmd.Flags().StringVar(&id.Group, "group", "",
		"OIDC group whose members sign in as this user, instead of --email")
	kit.WithoutVariable(cmd, "group")
	kit.WithoutVariable(cmd, "email")
	kit.WithoutVariable(cmd, "subject")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		given := cmd.Flags().Changed("email") || cmd.Flags().Changed("subject") || cmd.Flags().Changed("group")
		if given && !cloudfile.NamesOne(id) {
			return kit.Usagef("give a value for one of --email, --subject and --group")
		}
		return nil
	}
	return cmd
}

func addIdentity(s *wire.LogicalCloudSpec, user string, id wire.CloudIdentity) error {
	switch old, hasIdentity := s.Identities[user]; {
	case id == wire.CloudIdentity{}:
		return nil
	case hasIdentity && (old.Email != id.Email || old.Subject != id.Subject || old.Group != id.Group):
		return fmt.Errorf("already belongs to %s: choose another name, or change the identity in the cloud's file",
			identityText(old))
	case s.Identities == nil:
		s.Identities = make(map[string]wire.CloudIdentity)
	}
	s.Identities[user] = id
	return nil
}

func identityText(id wire.CloudIdentity) string {
	text := id.Email
	if id.Subject != "" {
		text = "subject:" + id.Subject
	}
	if id.Group != "" {
		text = "group:" + id.Group
	}
	if id.Suspended {
		text += " (suspended)"
	}
	return text
}

func deleteCloudUser(s *wire.LogicalCloudSpec, name string) error {
	users := cloudfile.Users(*s)
	at := slices.Index(users, name)
	switch {
	case at < 0:
		return errNotInCloud
	case len(users) == 1:
		return errors.New(
			"a cloud needs at least one user: add another user first, or delete the permissions and roles instead")
	}
	cloudfile.SetUsers(s, slices.Delete(users, at, at+1))
	cloudfile.TrimGrants(s)
	return nil
}

func addCloudGroup(s *wire.LogicalCloudSpec, name string) error {
	if !slices.Contains(s.Groups, name) {
		s.Groups = append(s.Groups, name)
	}
	return nil
}

func deleteCloudGroup(s *wire.LogicalCloudSpec, name string) error {
	at := slices.Index(s.Groups, name)
	if at < 0 {
		return errNotInCloud
	}
	s.Groups = slices.Delete(s.Groups, at, at+1)
	cloudfile.TrimGrants(s)
	return nil
}

func grantIndex(s *wire.LogicalCloudSpec, name string) int {
	return slices.IndexFunc(s.ClusterRoles, func(r wire.CloudClusterRole) bool { return r.Name == name })
}

func deleteGrant(s *wire.LogicalCloudSpec, name string) error {
	if grantIndex(s, name) < 0 {
		return errNotInCloud
	}
	s.ClusterRoles = slices.DeleteFunc(s.ClusterRoles, func(r wire.CloudClusterRole) bool { return r.Name == name })
	return nil
}

func subjectsText(users, groups []string) string {
	prefixed := kit.Each(groups, func(name string) string { return "group:" + name })
	return strings.Join(slices.Concat(users, prefixed), ",")
}

func grantText(r wire.CloudClusterRole) string {
	return r.Name + "(" + cmp.Or(subjectsText(r.Users, r.Groups), "all") + ")"
}

// listedSubject is a user, group or ClusterRole of a logical cloud.
type listedSubject struct {
	Project  string             `json:"project"`
	Cloud    string             `json:"cloud"`
	Name     string             `json:"name"`
	Identity wire.CloudIdentity `json:"identity,omitzero"`
	// Roles are the ClusterRoles of a user or group.
	Roles []string `json:"roles,omitempty"`
	// Users and Groups say to whom a ClusterRole is granted. If both are empty, it is granted to
	// everyone in the cloud.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
}

func usersOf(s wire.LogicalCloudSpec) []listedSubject {
	// An admin cloud, which the API calls level 0, has no user.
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

func subjectListCommand(
	a *kit.App, what string, subjectsOf func(wire.LogicalCloudSpec) []listedSubject,
) *cobra.Command {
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
			list, err = kit.Named(list, args[len(parents):], what, func(s listedSubject) []string {
				return []string{s.Name}
			})
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) {
				subjectTable(g, what, list, len(parents) < len(cloudParents))
			})
		})
}

// cloudsAt returns the logical clouds that path selects: all clouds, the clouds of one project, or
// a single cloud.
func cloudsAt(ctx context.Context, c *client.Client, path []string) ([]objectWithParents[wire.LogicalCloud], error) {
	if len(path) < len(cloudParents) {
		return CloudKind().allBelow(ctx, c, path)
	}
	cloud, err := c.LogicalClouds(path[0]).Get(ctx, path[1])
	return []objectWithParents[wire.LogicalCloud]{{path[:1], cloud}}, err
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
	// The cloud has its own column, because the names of users, groups and roles can contain
	// slashes.
	g.Header(append([]any{"CLOUD"}, titles...)...)
	g.NameCells = 2
	for _, s := range list {
		g.Row(append([]any{s.Project + "/" + s.Cloud}, cells(s)...)...)
	}
}
