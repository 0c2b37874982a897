package cloudfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// maxParts is the servers' limit for the objects of one kind in a cloud.
const maxParts = 256

// complete fills in the defaults and runs the checks that need no server.
func (c *Cloud) complete() error {
	s := &c.Spec
	if err := s.checkCounts(); err != nil {
		return err
	}
	SetUsers(&s.LogicalCloudSpec, Users(s.LogicalCloudSpec))
	for _, required := range [][2]string{
		{"metadata.project", c.Metadata.Project},
		{"metadata.name", c.Metadata.Name},
		{"spec.namespace", s.Namespace},
		{"spec.users", s.User.UserName},
	} {
		if required[1] == "" {
			return fmt.Errorf("%s is missing", required[0])
		}
	}
	errs := []error{
		client.CheckObject("project", c.Metadata.Project),
		client.CheckObject("logical cloud", c.Metadata.Name), s.expand(),
	}
	for i := range s.Clusters {
		errs = append(errs, s.Clusters[i].complete())
	}
	for i := range s.Permissions {
		errs = append(errs, wrapPartError("permission", s.Permissions[i].Name, s.Permissions[i].complete()))
	}
	for _, user := range slices.Sorted(maps.Keys(s.Identities)) {
		errs = append(errs, wrapPartError("identity", user, s.checkIdentity(user)))
	}
	for _, role := range s.ClusterRoles {
		errs = append(errs, wrapPartError("cluster role", role.Name, checkSubjects(role.Users, role.Groups)))
	}
	return cmp.Or(append(errs,
		checkNames("cluster", s.Clusters), checkNames("permission", s.Permissions), checkNames("quota", s.Quotas),
		checkNames("key-values", s.KeyValues),
	)...)
}

// checkCounts limits the length of each list. It must run first, because other checks compare all
// entries with each other and would be slow on a huge list.
func (s *spec) checkCounts() error {
	users := slices.DeleteFunc(Users(s.LogicalCloudSpec), func(user string) bool { return user == "" })
	slices.Sort(users)
	type list struct {
		name          string
		length, limit int
	}
	lists := []list{
		{"users", len(slices.Compact(users)), wire.MaxCloudMembers + 1},
		{"identities", len(s.Identities), wire.MaxCloudMembers + 1},
		{"groups", len(s.Groups), wire.MaxCloudMembers},
		{"clusterRoles", len(s.ClusterRoles), wire.MaxCloudMembers},
		{"clusters", len(s.Clusters), maxParts},
		{"permissions", len(s.Permissions), maxParts},
		{"quotas", len(s.Quotas), maxParts},
		{"keyValues", len(s.KeyValues), maxParts},
	}
	for _, role := range s.ClusterRoles {
		lists = append(lists, list{"clusterRoles.users", len(role.Users), wire.MaxCloudMembers})
	}
	for _, p := range s.Permissions {
		lists = append(lists, list{"permissions.users", len(p.Users), wire.MaxCloudMembers})
	}
	for _, l := range lists {
		if l.length > l.limit {
			return fmt.Errorf("spec.%s has %d entries: expected at most %d", l.name, l.length, l.limit)
		}
	}
	return nil
}

func wrapPartError(kind, name string, err error) error {
	if err != nil {
		return fmt.Errorf("%s %.128q: %w", kind, name, err)
	}
	return nil
}

// expand replaces short forms by the fields of the API.
func (s *spec) expand() (err error) {
	s.KeyAlgorithm, err = KeyAlgorithm(cmp.Or(string(s.KeyAlgorithm), KeyAlgorithms[0]))
	if err != nil {
		return fmt.Errorf("spec.keyAlgorithm %w", err)
	}
	if s.Expiration != "" {
		if s.ExpirationSeconds != 0 {
			return errors.New("give either spec.expiration or spec.expirationSeconds")
		}
		s.ExpirationSeconds, err = Expiration(s.Expiration)
		if err != nil {
			return fmt.Errorf("spec.expiration %w", err)
		}
	}
	if s.PodSecurity != "" {
		if s.Labels[wire.PodSecurityEnforce]+s.Labels[wire.PodSecurityPrefix+"warn"] != "" {
			return errors.New("spec.podSecurity and the labels " + wire.PodSecurityPrefix +
				"enforce and warn cannot be used together")
		}
		s.Labels, err = WithPodSecurity(s.Labels, s.PodSecurity)
		if err != nil {
			return fmt.Errorf("spec.podSecurity %w", err)
		}
	}
	return nil
}

// NamesOne reports whether an identity has exactly one of an email address, an OIDC subject and a
// group.
func NamesOne(id wire.CloudIdentity) bool {
	return len(slices.DeleteFunc([]string{id.Email, id.Subject, id.Group}, func(s string) bool { return s == "" })) == 1
}

func (s *spec) checkIdentity(user string) error {
	switch id := s.Identities[user]; {
	case !slices.Contains(Users(s.LogicalCloudSpec), user):
		return errors.New("not among spec.users: add the user, or remove the identity")
	case !NamesOne(id):
		return errors.New("give exactly one of email, subject and group")
	}
	return nil
}

func (c *cluster) complete() error {
	c.Name = cmp.Or(c.Name, c.Cluster)
	c.Cluster = cmp.Or(c.Cluster, c.Name)
	if c.Provider == "" || c.Cluster == "" {
		return fmt.Errorf("cluster %.128q: expected PROVIDER/CLUSTER, or the fields provider and cluster",
			cmp.Or(c.Name, c.Provider))
	}
	return cmp.Or(client.CheckObject("cluster provider", c.Provider),
		client.CheckObject("Kubernetes cluster", c.Cluster))
}

func (p *permission) complete() error {
	if len(p.APIGroups) == 0 {
		p.APIGroups = []string{""}
	}
	for i, group := range p.APIGroups {
		if group == "core" {
			p.APIGroups[i] = ""
		}
	}
	switch {
	case len(p.Resources) == 0 || len(p.Verbs) == 0:
		return errors.New("resources and verbs are required")
	case p.ClusterWide && p.Namespace != "":
		return errors.New("give either namespace or clusterWide")
	case p.ResourceNames != nil && len(p.ResourceNames) == 0:
		return errors.New("empty resourceNames would permit all names: remove the permission, or remove resourceNames")
	}
	return checkSubjects(p.Users, p.Groups)
}

// checkSubjects rejects a grant whose lists of users and groups are written in the file, but
// contain no name. A grant without names applies to every user of the cloud, so deleting the last
// name would widen it by accident.
func checkSubjects(users, groups []string) error {
	if (users != nil || groups != nil) && len(users)+len(groups) == 0 {
		return errors.New("empty users and groups would apply the entry to everybody in the cloud: remove the " +
			"entry, or remove both fields")
	}
	return nil
}

func checkNames[P interface{ name() string }](kind string, parts []P) error {
	seen := map[string]bool{}
	for i, p := range parts {
		switch err := client.CheckObject(kind, p.name()); {
		case p.name() == "":
			return fmt.Errorf("%s number %d has no name", kind, i+1)
		case err != nil:
			return err
		case seen[p.name()]:
			return fmt.Errorf("duplicate %s %q: give each its own name", kind, p.name())
		}
		seen[p.name()] = true
	}
	return nil
}
