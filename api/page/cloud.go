package page

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/format"
)

// cloudPage is the page of one logical cloud. For a live cloud it shows the plan, which is the
// configuration that was last applied. Later edits appear only as pending changes.
type cloudPage struct {
	cloudRow

	Cloud    *fsmpb.LogicalCloud
	Settings *fsmpb.CloudSettings
	Quotas   []*fsmpb.ClusterQuota
	Members  []cloudMember
	Clusters []cloudCluster
	// TeamSizes maps the user name of each team to texts such as "3 members in CLUSTER", one for
	// each cluster.
	TeamSizes map[string][]string
}

// cloudMember is a user or a group with its rights.
type cloudMember struct {
	Name     string
	Identity string
	// IsGroup is set for a group of Kubernetes, and IsTeam for a user whose identity is a group of
	// the OIDC provider.
	IsGroup, IsTeam bool
	Suspended       bool
	Roles           []string
	Permissions     []permissionLine
}

type permissionLine struct{ Name, Text string }

type cloudCluster struct {
	cloudCell

	Requests []requestRow
}

// cloud returns the page of the cloud in the parameter `open`. It returns nil, and no error, for a
// cloud that the caller cannot see, so that an open page says when its cloud was deleted.
func (v *viewRequest) cloud() (any, error) {
	project, name, _ := strings.Cut(v.Param("open"), "/")
	k := v.state.Cloud(project, name)
	if k == nil || !v.call.Caller.SeesProject(k.GetProject()) {
		return nil, nil
	}
	row, err := v.cloudRow(k)
	if err != nil {
		return nil, err
	}
	slices.Reverse(row.Actions)
	p := &cloudPage{cloudRow: row, Cloud: k, Settings: fsm.PlannedSettings(k), Quotas: k.GetPlan().GetQuotas()}
	if !fsm.IsUp(k) {
		p.Settings = fsm.WantedSettings(k)
		p.Quotas = slices.Collect(v.state.ClusterQuotas(project, name))
	}
	granted := grantsOf(v.state, k)
	for _, u := range p.Settings.GetUsers() {
		id := u.GetIdentity()
		p.Members = append(p.Members, granted.memberWithRights(cloudMember{
			Name: u.GetName(), Identity: fsm.IdentityText(id), IsTeam: id.GetGroup() != "",
			Suspended: v.state.IsSuspended(id.GetEmail(), id.GetSubject()),
		}))
	}
	for _, group := range p.Settings.GetGroups() {
		p.Members = append(p.Members, granted.memberWithRights(cloudMember{Name: group, IsGroup: true}))
	}
	for _, cluster := range slices.Sorted(maps.Keys(row.Cells)) {
		for _, cell := range row.Cells[cluster] {
			p.Clusters = append(p.Clusters, cloudCluster{cell, requestRows(cell.CloudClusterStatus)})
		}
	}
	if slices.ContainsFunc(p.Members, func(m cloudMember) bool { return m.IsTeam }) {
		p.TeamSizes = v.teamSizes(row.Path)
	}
	return p, nil
}

// NamespaceFate says what a termination would do. It is empty once one has begun, because each
// cluster then shows what happened.
func (p *cloudPage) NamespaceFate() string {
	isUsable := func(c cloudCluster) bool { return c.Reason.Code != clouds.CodeNamespaceNotOwned }
	switch {
	case !fsm.IsUp(p.Cloud) && p.Cloud.GetState() != fsmpb.CloudState_CLOUD_STATE_CREATED:
		return ""
	case len(p.Clusters) > 0 && !slices.ContainsFunc(p.Clusters, isUsable):
		return "The namespace is not this project's, and stays as it is"
	case fsm.KeepsNamespace(p.Cloud):
		return "The namespace is kept"
	case p.Cloud.GetDeleteNamespace():
		return "If Keysteward created the namespace, it is deleted with its volumes"
	}
	return "If Keysteward created the namespace, it is deleted unless it has volume claims"
}

// teamSizes asks the leader, because only the leader counts the members of teams. If there is no
// leader, the page is shown without these counts.
func (v *viewRequest) teamSizes(cloudPath string) map[string][]string {
	if contact := v.call.Node().LastContact(); contact < 0 || contact > time.Second {
		return nil
	}
	var s wire.LogicalCloudStatus
	if v.call.Invoke(http.MethodGet, cloudPath+"/status", nil, &s) != nil {
		return nil
	}
	sizes := make(map[string][]string)
	for _, cluster := range s.Clusters {
		for _, u := range requestRows(cluster) {
			if u.Members != nil {
				sizes[u.UserName] = append(sizes[u.UserName],
					format.Plural(*u.Members, "member")+" in "+cluster.Reference)
			}
		}
	}
	return sizes
}

// grants are the rights in a cloud. For a live cloud they come from its plan.
type grants struct {
	namespace   string
	roles       []*fsmpb.ClusterRoleGrant
	permissions []*fsmpb.UserPermission
}

func grantsOf(v *fsm.View, k *fsmpb.LogicalCloud) grants {
	if fsm.IsUp(k) {
		return grants{k.GetNamespace(), fsm.PlannedSettings(k).GetClusterRoles(), k.GetPlan().GetPermissions()}
	}
	permissions := slices.Collect(v.UserPermissions(k.GetProject(), k.GetMetadata().GetName()))
	return grants{k.GetNamespace(), fsm.WantedSettings(k).GetClusterRoles(), permissions}
}

// memberWithRights returns a member with its rights.
func (g grants) memberWithRights(m cloudMember) cloudMember {
	for _, role := range g.roles {
		if m.isAmong(role.GetUsers(), role.GetGroups()) {
			m.Roles = append(m.Roles, role.GetName())
		}
	}
	for _, permission := range g.permissions {
		if m.isAmong(permission.GetUsers(), permission.GetGroups()) {
			m.Permissions = append(m.Permissions, permissionLine{
				permission.GetMetadata().GetName(), permissionText(permission, g.namespace),
			})
		}
	}
	return m
}

// isAmong reports whether a grant to these users and groups includes the member. A grant that names
// no user or group applies to all members.
func (m cloudMember) isAmong(users, groups []string) bool {
	switch {
	case len(users)+len(groups) == 0:
		return true
	case m.IsGroup:
		return slices.Contains(groups, m.Name)
	}
	return slices.Contains(users, m.Name)
}

// permissionText returns a text such as "get, list on deployments (apps) in namespace shared".
func permissionText(p *fsmpb.UserPermission, cloudNamespace string) string {
	text := strings.Join(p.GetVerbs(), ", ") + " on " + strings.Join(p.GetResources(), ", ")
	if strings.Join(p.GetApiGroups(), "") != "" {
		var groups []string
		for _, group := range p.GetApiGroups() {
			groups = append(groups, cmp.Or(group, "core"))
		}
		text += " (" + strings.Join(groups, ", ") + ")"
	}
	if names := p.GetResourceNames(); len(names) > 0 {
		text += " named " + strings.Join(names, ", ")
	}
	switch p.GetNamespace() {
	case "":
		return text + " in the whole cluster"
	case cloudNamespace:
		return text
	}
	return text + " in namespace " + p.GetNamespace()
}
