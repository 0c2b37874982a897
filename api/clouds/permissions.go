package clouds

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

// These constants limit the number of entries in each list of a permission, and the length of one
// entry in bytes.
const (
	maxRuleEntries = 64
	maxRuleEntry   = 253
)

var permissions = objectHandlers[*fsmpb.UserPermission, wire.UserPermission]{
	kindName: "user permission", parentParams: cloudParams, nameParam: "permission", guarded: true,
	all: func(v *fsm.View, parents []string) iter.Seq[*fsmpb.UserPermission] {
		return v.UserPermissions(parents[0], parents[1])
	},
	one: func(v *fsm.View, parents []string, name string) *fsmpb.UserPermission {
		return v.UserPermission(parents[0], parents[1], name)
	},
	fromObject: (*fsmpb.Object).GetPermission,
	newObject: func(parents []string, m *fsmpb.Metadata) *fsmpb.Object {
		return &fsmpb.Object{Kind: &fsmpb.Object_Permission{
			Permission: &fsmpb.UserPermission{Project: parents[0], Cloud: parents[1], Metadata: m},
		}}
	},
	readSpec:   readPermission,
	show:       func(_ *httpserver.Call, p *fsmpb.UserPermission) wire.UserPermission { return permissionOf(p) },
	showStored: permissionOf,
}

func permissionOf(p *fsmpb.UserPermission) wire.UserPermission {
	return wire.UserPermission{Metadata: metadataOf(p.GetMetadata()), Spec: wire.UserPermissionSpec{
		Namespace: p.GetNamespace(), APIGroups: p.GetApiGroups(), Resources: p.GetResources(), Verbs: p.GetVerbs(),
		ResourceNames: p.GetResourceNames(), Users: p.GetUsers(), Groups: p.GetGroups(),
	}}
}

// readPermission reads a permission. It becomes the rule of a Role or, if its namespace is empty, of
// a ClusterRole.
func readPermission(c *httpserver.Call, body *jsonbody.Object, p *fsmpb.UserPermission) error {
	spec := body.Object("spec")
	if !spec.HasText("namespace") {
		spec.Fail(
			"namespace",
			`required: give the namespace in which the permission applies, or "" for the whole cluster`,
		)
	}
	p.Namespace = spec.Text("namespace")
	if p.GetNamespace() != "" && !naming.IsLabel(p.GetNamespace()) {
		spec.Fail("namespace", "expected an RFC 1123 label, or empty for a cluster-wide permission")
	}
	p.ApiGroups = spec.Texts("apiGroups")
	p.Resources = spec.Texts("resources")
	p.Verbs = spec.Texts("verbs")
	if len(p.GetApiGroups()) == 0 {
		p.ApiGroups = []string{""} // The empty string is the core API group.
	}
	checkEntries(spec, "apiGroups", p.GetApiGroups(), true)
	checkEntries(spec, "resources", p.GetResources(), false)
	checkEntries(spec, "verbs", p.GetVerbs(), false)
	spec.RefuseEmpty("resourceNames", "all names would be permitted")
	p.ResourceNames = spec.Texts("resourceNames")
	if len(p.GetResourceNames()) > 0 {
		checkEntries(spec, "resourceNames", p.GetResourceNames(), false)
	}
	if err := spec.Finish(false); err != nil {
		return err
	}
	checkRule(spec, p)
	p.Users, p.Groups = readSubjects(spec, c.Node().View().Cloud(p.GetProject(), p.GetCloud()))
	if err := spec.Finish(true); err != nil {
		return err
	}
	return mayPermit(c, p)
}

// checkRule rejects names that Kubernetes would accept in an RBAC rule, but that can never match
// anything.
func checkRule(spec *jsonbody.Object, p *fsmpb.UserPermission) {
	each := func(field string, names []string, check func(string) error) {
		for _, name := range names {
			if err := check(name); err != nil {
				spec.Fail(field, "%v", err)
			}
		}
	}
	each("apiGroups", p.GetApiGroups(), apiresources.CheckGroup)
	each("resources", p.GetResources(), apiresources.CheckResource)
	each("verbs", p.GetVerbs(), func(verb string) error { return apiresources.CheckVerb(verb, p.GetApiGroups()) })
	if slices.Contains(p.GetResourceNames(), "*") {
		spec.Fail("resourceNames", "* is not a wildcard here: omit resourceNames to allow all objects")
	}
}

// checkEntries rejects lists that Kubernetes would reject in a rule. allowEmpty permits "" as an
// entry.
func checkEntries(o *jsonbody.Object, field string, entries []string, allowEmpty bool) {
	if n := len(entries); n == 0 || n > maxRuleEntries {
		o.Fail(field, "expected 1 to %d entries", maxRuleEntries)
	}
	for _, e := range entries {
		isInvalid := func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }
		wronglyEmpty := e == "" && !allowEmpty
		if wronglyEmpty || len(e) > maxRuleEntry || strings.ContainsFunc(e, isInvalid) {
			o.Fail(field, "invalid value %s: expected 1 to %d characters without spaces",
				problem.Quote(e), maxRuleEntry)
		}
	}
}

// mayPermit checks that the caller may add the permission p to a logical cloud. A caller with
// restricted access, for example to some projects, may grant permissions only within the cloud's
// own namespace.
func mayPermit(c *httpserver.Call, p *fsmpb.UserPermission) error {
	if !c.Caller.Limited() {
		return nil
	}
	cloud := c.Node().View().Cloud(p.GetProject(), p.GetCloud())
	switch {
	case cloud == nil:
		return problem.New(problem.NotFound, "logical cloud %s/%s does not exist", p.GetProject(), p.GetCloud())
	case p.GetNamespace() == cloud.GetNamespace() && !cloud.GetAdmin():
		return nil
	}
	what := "namespace " + p.GetNamespace()
	if p.GetNamespace() == "" {
		what = "cluster-wide permissions"
	}
	return c.DenyAccess(what + ": the cloud's namespace is " + cloud.GetNamespace())
}
