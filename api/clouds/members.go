package clouds

import (
	"slices"

	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// maxMembers is the maximum length of a cloud's lists of additional users, groups and ClusterRoles.
// It applies to each list separately.
const maxMembers = wire.MaxCloudMembers

// readMembers reads a cloud's additional users, its groups, and the ClusterRoles that are granted
// to them.
func readMembers(spec *jsonbody.Object, k *fsmpb.LogicalCloud) {
	k.Users = memberNames(spec, "users")
	k.Groups = memberNames(spec, "groups")
	if slices.Contains(k.GetUsers(), k.GetUser()) {
		spec.Fail("users", "%s is already the cloud's user", problem.Quote(k.GetUser()))
	}
	seen := make(map[string]bool)
	for _, role := range spec.List("clusterRoles", maxMembers) {
		grant := &fsmpb.ClusterRoleGrant{Name: role.Text("name")}
		checkEntries(role, "name", []string{grant.GetName()}, false)
		if seen[grant.GetName()] {
			role.Fail("name", "duplicate ClusterRole %s", problem.Quote(grant.GetName()))
		}
		seen[grant.GetName()] = true
		grant.Users, grant.Groups = readSubjects(role, k)
		_ = role.Finish(true)
		k.ClusterRoles = append(k.ClusterRoles, grant)
	}
}

func memberNames(o *jsonbody.Object, field string) []string {
	names := o.Texts(field)
	if len(names) > maxMembers {
		o.Fail(field, "%d entries: expected at most %d", len(names), maxMembers)
		return nil
	}
	for i, name := range names {
		if err := certificate.CheckUser(name); err != nil {
			o.Fail(field, "%s: %v", problem.Quote(name), err)
		}
		if slices.Contains(names[:i], name) {
			o.Fail(field, "duplicate %s", problem.Quote(name))
		}
	}
	return names
}

// readSubjects reads the users and groups to which a permission or a ClusterRole is granted. If k
// is not nil, they must be users and groups of the cloud k.
func readSubjects(o *jsonbody.Object, k *fsmpb.LogicalCloud) (users, groups []string) {
	if !o.HasValue("users") && !o.HasValue("groups") {
		const effect = "the access would be granted to all users and groups of the cloud"
		o.RefuseEmpty("users", effect)
		o.RefuseEmpty("groups", effect)
	}
	read := func(field string, members []string) []string {
		names := memberNames(o, field)
		for _, name := range names {
			if k != nil && !slices.Contains(members, name) {
				o.Fail(field, "%s is not among the cloud's %s: add it to the cloud first", problem.Quote(name), field)
			}
		}
		return names
	}
	return read("users", append([]string{k.GetUser()}, k.GetUsers()...)), read("groups", k.GetGroups())
}

func clusterRolesOf(k *fsmpb.LogicalCloud) []wire.CloudClusterRole {
	var list []wire.CloudClusterRole
	for _, r := range k.GetClusterRoles() {
		list = append(list, wire.CloudClusterRole{Name: r.GetName(), Users: r.GetUsers(), Groups: r.GetGroups()})
	}
	return list
}
