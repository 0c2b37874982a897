package page

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// cloudPage is the page of one logical cloud. For a live cloud it shows the plan, so pending changes appear only as such.
type cloudPage struct {
	cloudRow

	Cloud    *fsmpb.LogicalCloud
	Settings *fsmpb.CloudSettings
	Quotas   []*fsmpb.ClusterQuota
	Members  []cloudMember
	Clusters []cloudCluster
}

// cloudMember is a user or a group with its rights.
type cloudMember struct {
	Name        string
	Identity    string
	IsGroup     bool
	Roles       []string
	Permissions []permissionLine
}

type permissionLine struct{ Name, Text string }

type cloudCluster struct {
	cloudCell

	Requests []requestRow
}

// cloud returns the page of the cloud in the parameter `open`. It returns nil, and no error, for a cloud that the caller cannot see,
// so that an open page says when its cloud was deleted.
func (v *visit) cloud() (any, error) {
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
	permissions := k.GetPlan().GetPermissions()
	if !fsm.IsUp(k) {
		p.Settings = fsm.WantedSettings(k)
		p.Quotas = slices.Collect(v.state.ClusterQuotas(project, name))
		permissions = slices.Collect(v.state.UserPermissions(project, name))
	}
	for _, u := range p.Settings.GetUsers() {
		p.addMember(cloudMember{Name: u.GetName(), Identity: fsm.IdentityText(u.GetIdentity())}, permissions)
	}
	for _, group := range p.Settings.GetGroups() {
		p.addMember(cloudMember{Name: group, IsGroup: true}, permissions)
	}
	for _, cluster := range slices.Sorted(maps.Keys(row.Cells)) {
		for _, cell := range row.Cells[cluster] {
			p.Clusters = append(p.Clusters, cloudCluster{cell, requestRows(cell.CloudClusterStatus)})
		}
	}
	return p, nil
}

func (p *cloudPage) addMember(m cloudMember, permissions []*fsmpb.UserPermission) {
	for _, role := range p.Settings.GetClusterRoles() {
		if m.isAmong(role.GetUsers(), role.GetGroups()) {
			m.Roles = append(m.Roles, role.GetName())
		}
	}
	for _, permission := range permissions {
		if m.isAmong(permission.GetUsers(), permission.GetGroups()) {
			m.Permissions = append(m.Permissions, permissionLine{permission.GetMetadata().GetName(), permissionText(permission, p.Namespace)})
		}
	}
	p.Members = append(p.Members, m)
}

// isAmong reports whether a grant to these users and groups includes the member. A grant without names is for all.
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
