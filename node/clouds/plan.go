package clouds

import (
	"cmp"
	"maps"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// policyObjects returns the Kubernetes objects that implement a logical cloud's limits and
// permissions. Quotas come first and role bindings last, so that limits apply before access is
// granted. The service accounts of team members appear in the bindings, but are not among the
// returned objects.
func policyObjects(who certificate.Owner, cloud *fsmpb.LogicalCloud, accounts *accountRoster) ([]policyObject, error) {
	list, err := limitObjects(who, cloud)
	if err != nil {
		return nil, err
	}
	settings := fsm.PlannedSettings(cloud)
	members := members{groups: settings.GetGroups()}
	for _, u := range settings.GetUsers() {
		own := who
		own.Generation = u.GetGeneration()
		m := member{name: u.GetName()}
		planned, ofMembers, withTokens := accounts.accountsOf(u.GetName())
		if !withTokens {
			m.subjects = []rbac.Subject{
				{Kind: rbac.UserKind, APIGroup: rbac.GroupName, Name: own.CommonName(u.GetName())},
			}
		}
		for _, account := range planned {
			list = append(list, policyObject{
				objectID: objectID{serviceAccounts, AccountNamespace, account},
				owner:    who,
			})
		}
		for _, account := range slices.Concat(planned, ofMembers) {
			m.subjects = append(m.subjects, rbac.Subject{
				Kind:      rbac.ServiceAccountKind,
				Namespace: AccountNamespace,
				Name:      account,
			})
		}
		members.users = append(members.users, m)
	}
	var bindings []policyObject
	bind := func(id objectID, kind, role string, subjects []rbac.Subject) {
		if len(subjects) > 0 {
			bindings = append(bindings, policyObject{
				objectID: id,
				owner:    who,
				subjects: subjects,
				role:     rbac.RoleRef{APIGroup: rbac.GroupName, Kind: kind, Name: role},
			})
		}
	}
	for _, p := range cloud.GetPlan().GetPermissions() {
		role := roles
		binding := roleBindings
		kind := "Role"
		if p.GetNamespace() == "" {
			role = clusterRoles
			binding = clusterRoleBindings
			kind = "ClusterRole"
		}
		name := who.ObjectName(kindPermission, p.GetMetadata().GetName())
		list = append(list, policyObject{objectID: objectID{role, p.GetNamespace(), name}, owner: who, rule: ruleOf(p)})
		bind(objectID{binding, p.GetNamespace(), name}, kind, name, members.subjects(p.GetUsers(), p.GetGroups()))
	}
	for _, r := range settings.GetClusterRoles() {
		id := objectID{roleBindings, cloud.GetNamespace(), who.ObjectName(kindClusterRole, r.GetName())}
		bind(id, "ClusterRole", r.GetName(), members.subjects(r.GetUsers(), r.GetGroups()))
	}
	return append(list, bindings...), nil
}

// limitObjects returns the LimitRange with a cloud's defaults, followed by its quotas. The defaults
// come first, because a quota can reject pods that state no requests and limits.
func limitObjects(who certificate.Owner, cloud *fsmpb.LogicalCloud) ([]policyObject, error) {
	var list []policyObject
	if s := fsm.PlannedSettings(cloud); len(s.GetDefaultRequests())+len(s.GetDefaultLimits()) > 0 {
		// If a resource has a default limit but no default request, use the limit as the request.
		// The API server would do the same.
		asked := make(map[string]string)
		maps.Copy(asked, s.GetDefaultLimits())
		maps.Copy(asked, s.GetDefaultRequests())
		requests, badRequest := resourceList("default requests", asked)
		limits, badLimit := resourceList("default limits", s.GetDefaultLimits())
		if err := cmp.Or(badLimit, badRequest); err != nil {
			return nil, err
		}
		list = append(list, policyObject{
			objectID: objectID{limitRanges, cloud.GetNamespace(), who.ObjectName(kindDefaults, "")}, owner: who,
			defaults: core.LimitRangeItem{Type: core.LimitTypeContainer, DefaultRequest: requests, Default: limits},
		})
	}
	for _, q := range cloud.GetPlan().GetQuotas() {
		hard, err := resourceList("quota "+q.GetMetadata().GetName(), q.GetHard())
		if err != nil {
			return nil, err
		}
		id := objectID{quotas, cloud.GetNamespace(), who.ObjectName(kindQuota, q.GetMetadata().GetName())}
		list = append(list, policyObject{objectID: id, owner: who, hard: hard})
	}
	return list, nil
}

func resourceList(what string, texts map[string]string) (core.ResourceList, error) {
	list := core.ResourceList{}
	for name, text := range texts {
		amount, err := resource.ParseQuantity(text)
		if err != nil {
			return nil, reasonErrorf(CodeApplyFailed, "%s: %s has the invalid quantity %.64q", what, name, text)
		}
		list[core.ResourceName(name)] = amount
	}
	return list, nil
}

func ruleOf(p *fsmpb.UserPermission) rbac.PolicyRule {
	rule := rbac.PolicyRule{
		APIGroups:     p.GetApiGroups(),
		Resources:     p.GetResources(),
		Verbs:         p.GetVerbs(),
		ResourceNames: p.GetResourceNames(),
	}
	if len(rule.APIGroups) == 0 {
		rule.APIGroups = []string{core.GroupName}
	}
	return rule
}

// members lists the users and groups of a cloud.
type members struct {
	users  []member
	groups []string
}

type member struct {
	name     string
	subjects []rbac.Subject
}

// subjects returns the RBAC subjects for the named users and groups. If both arguments are empty,
// it returns all users and groups of the cloud. It skips names that no longer belong to the cloud.
func (m members) subjects(users, groups []string) []rbac.Subject {
	all := len(users)+len(groups) == 0
	var list []rbac.Subject
	for _, u := range m.users {
		if all || slices.Contains(users, u.name) {
			list = append(list, u.subjects...)
		}
	}
	for _, group := range m.groups {
		if all || slices.Contains(groups, group) {
			list = append(list, rbac.Subject{Kind: rbac.GroupKind, APIGroup: rbac.GroupName, Name: group})
		}
	}
	return list
}

// PlannedObject names an object of a cloud in a cluster.
type PlannedObject struct {
	Kind schema.GroupVersionKind
	Name string
}

// PlannedObjects returns the objects that a cloud should have in one cluster, except for CSRs. row
// is the cloud's main record for that cluster (see the package documentation).
func PlannedObjects(view *fsm.View, row *fsmpb.Certificate) []PlannedObject {
	cloud := view.Cloud(row.GetProject(), row.GetCloud())
	list := []PlannedObject{{core.SchemeGroupVersion.WithKind("Namespace"), cloud.GetNamespace()}}
	// The error about an invalid plan is ignored here, because the status in row already reports
	// it.
	objects, _ := policyObjects(ownerOf(view, row), cloud, newAccountRoster(view, row, time.Time{}))
	for _, o := range objects {
		list = append(list, PlannedObject{o.resource.GroupVersion().WithKind(o.configuration().Kind), o.name})
	}
	return list
}
