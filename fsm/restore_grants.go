package fsm

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// planIntersection narrows a cloud's plan from the backup to what the discarded state also grants.
// It has a copy of that plan, and the names of the parts that were withheld from it so far.
type planIntersection struct {
	plan     *fsmpb.CloudPlan
	withheld []string
	// discardedMayBeLater is false if the discarded state is known not to continue the backup.
	discardedMayBeLater bool
}

func (n *planIntersection) withhold(what string) { n.withheld = append(n.withheld, what) }

// grantsNothing reports whether the plan has no Kubernetes cluster or no user left. It is also true
// for a plan with more quotas than a cloud can have.
func (n *planIntersection) grantsNothing() bool {
	empty := len(n.plan.GetReferences()) == 0 || len(n.plan.GetSettings().GetUsers()) == 0
	return empty || len(n.plan.GetQuotas()) > MaxCloudParts
}

func (n *planIntersection) narrowTo(was *fsmpb.CloudPlan) {
	s := n.plan.GetSettings()
	other := was.GetSettings()
	s.Users = narrowEach(n, "user ", s.GetUsers(), other.GetUsers(), (*fsmpb.CloudUser).GetName, commonUser)
	s.ClusterRoles = narrowEach(n, "cluster-role ", s.GetClusterRoles(), other.GetClusterRoles(),
		(*fsmpb.ClusterRoleGrant).GetName, commonRole)
	n.plan.Permissions = narrowEach(n, "permission ", n.plan.GetPermissions(), was.GetPermissions(),
		permissionName, commonPermission)
	for _, group := range s.GetGroups() {
		if !slices.Contains(other.GetGroups(), group) {
			n.withhold("group " + group)
		}
	}
	s.Groups = intersection(s.GetGroups(), other.GetGroups())
	n.addQuotas(was.GetQuotas())
	n.keepRunningSettings(other)
	lifetime := other.GetExpirationSeconds()
	if lifetime != 0 && lifetime < cmp.Or(s.GetExpirationSeconds(), lifetime+1) {
		s.ExpirationSeconds = lifetime
		n.withhold("expiration")
	}
}

// narrowEach pairs two lists by name. For each entry it keeps the result of the function both,
// which is nil if the two entries have nothing in common.
func narrowEach[M any, P interface {
	*M
	proto.Message
}](n *planIntersection, kind string, saved, other []P, name func(P) string, both func(a, b P) P) (kept []P) {
	for _, entry := range saved {
		var safe P
		if i := slices.IndexFunc(other, func(o P) bool { return name(o) == name(entry) }); i >= 0 {
			safe = both(entry, other[i])
		}
		if safe != nil {
			kept = append(kept, safe)
		}
		if !proto.Equal(safe, entry) {
			n.withhold(kind + name(entry))
		}
	}
	return kept
}

// The following functions compare one part of a cloud's plan in the backup (a) with that part in
// the discarded state (b).

func commonUser(a, b *fsmpb.CloudUser) *fsmpb.CloudUser {
	if differIn(fsmpb.Side_SIDE_ALIKE, a.GetIdentity().ProtoReflect(), b.GetIdentity().ProtoReflect()) {
		return nil
	}
	return a
}

func commonRole(a, b *fsmpb.ClusterRoleGrant) *fsmpb.ClusterRoleGrant {
	users, groups, some := commonSubjects(a, b)
	if !some {
		return nil
	}
	return &fsmpb.ClusterRoleGrant{Name: a.GetName(), Users: users, Groups: groups}
}

// commonSubjects returns the users and groups to which both grants apply, and reports whether there
// are any. A grant without names applies to everybody.
func commonSubjects(a, b rbacSubjects) (users, groups []string, some bool) {
	switch {
	case len(b.GetUsers())+len(b.GetGroups()) == 0:
		return a.GetUsers(), a.GetGroups(), true
	case len(a.GetUsers())+len(a.GetGroups()) == 0:
		return b.GetUsers(), b.GetGroups(), true
	}
	users = intersection(a.GetUsers(), b.GetUsers())
	groups = intersection(a.GetGroups(), b.GetGroups())
	return users, groups, len(users)+len(groups) > 0
}

// commonNames is [intersection] for lists that allow everything if they are empty. It also reports
// whether anything is common.
func commonNames(a, b []string) (names []string, some bool) {
	switch {
	case len(b) == 0:
		return a, true
	case len(a) == 0:
		return b, true
	}
	names = intersection(a, b)
	return names, len(names) > 0
}

func permissionName(p *fsmpb.UserPermission) string { return p.GetMetadata().GetName() }

func commonPermission(a, b *fsmpb.UserPermission) *fsmpb.UserPermission {
	p := proto.CloneOf(a)
	if a.GetNamespace() == "" {
		p.Namespace = b.GetNamespace()
	}
	someNamespace := b.GetNamespace() == "" || b.GetNamespace() == p.GetNamespace()
	groups := wildcardIntersection(apiGroupsOf(a), apiGroupsOf(b))
	if len(a.GetApiGroups()) > 0 {
		p.ApiGroups = groups
	}
	p.Resources = wildcardIntersection(a.GetResources(), b.GetResources())
	p.Verbs = wildcardIntersection(a.GetVerbs(), b.GetVerbs())
	someRule := len(groups) > 0 && len(p.GetResources()) > 0 && len(p.GetVerbs()) > 0
	var someName, someSubject bool
	p.ResourceNames, someName = commonNames(a.GetResourceNames(), b.GetResourceNames())
	p.Users, p.Groups, someSubject = commonSubjects(a, b)
	if unchanged := proto.Equal(a, b); !unchanged && (!someNamespace || !someRule || !someName || !someSubject) {
		return nil
	}
	return p
}

// apiGroupsOf returns a permission's API groups, or the core group if the permission names none.
func apiGroupsOf(p *fsmpb.UserPermission) []string {
	if len(p.GetApiGroups()) == 0 {
		return []string{""}
	}
	return p.GetApiGroups()
}

// addQuotas adds the discarded state's quotas to the backup's. Kubernetes enforces all of them, so
// the lower limit holds.
func (n *planIntersection) addQuotas(others []*fsmpb.ClusterQuota) {
	has := func(fits func(*fsmpb.ClusterQuota) bool) bool { return slices.ContainsFunc(n.plan.GetQuotas(), fits) }
	for _, other := range others {
		if has(func(q *fsmpb.ClusterQuota) bool { return maps.Equal(q.GetHard(), other.GetHard()) }) {
			continue
		}
		n.withhold("quota " + other.GetMetadata().GetName())
		added := proto.CloneOf(other)
		hasSameName := func(q *fsmpb.ClusterQuota) bool {
			return q.GetMetadata().GetName() == added.GetMetadata().GetName()
		}
		for has(hasSameName) {
			added.Metadata.Name += "+"
		}
		n.plan.Quotas = append(n.plan.Quotas, added)
	}
}

// keepRunningSettings keeps the labels, annotations and defaults of the later state. Admission
// policies can give any of them a meaning, so only the latest values are certain not to grant
// something that an operator has taken back. The exception is Pod Security, whose levels have an
// order.
func (n *planIntersection) keepRunningSettings(other *fsmpb.CloudSettings) {
	const enforce = "pod-security.kubernetes.io/enforce"
	s := n.plan.GetSettings()
	labels := make(map[string]string)
	maps.Copy(labels, other.GetLabels())
	ascending := []string{"privileged", "", "baseline", "restricted"}
	savedLevel := s.GetLabels()[enforce]
	savedIsStricter := slices.Index(ascending, savedLevel) > slices.Index(ascending, labels[enforce])
	// With this label, the namespace keeps the level that it has, which can be the strictest.
	keepsLevel := labels["keysteward.io/default-pod-security"] != ""
	if savedLevel != "" && savedIsStricter && !keepsLevel {
		labels[enforce] = savedLevel
	}
	keep := func(kind string, saved *map[string]string, running map[string]string) {
		if maps.Equal(*saved, running) {
			return
		}
		n.withhold(kind)
		if n.discardedMayBeLater {
			*saved = running
		}
	}
	keep("labels", &s.Labels, labels)
	keep("annotations", &s.Annotations, other.GetAnnotations())
	keep("default-requests", &s.DefaultRequests, other.GetDefaultRequests())
	keep("default-limits", &s.DefaultLimits, other.GetDefaultLimits())
}
