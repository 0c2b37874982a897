package apiresources

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Mismatch describes a name in a permission or quota that matches nothing in a cluster.
type Mismatch struct {
	// Name is the name as it was given. Text says what is wrong with it and what would match.
	Name, Text string
	// Permanent is false if the name may match later, after an extension has been installed in the
	// cluster.
	Permanent bool
}

// onlyInRules lists resource names that are valid in RBAC rules although the API server does not
// serve them. For example, Kubernetes checks "users" to authorize impersonation.
var onlyInRules = []string{"*", "users", "groups", "uids", "userextras", "signers", "podsecuritypolicies"}

// checkedInNamespace lists the cluster-wide resources for which a Role can have an effect.
var checkedInNamespace = []string{"namespaces", "clusterroles"}

// Rule checks an RBAC rule. It returns a mismatch for each resource that matches nothing in any of
// the rule's API groups.
func (c *Catalog) Rule(groups, resources []string, namespaced bool) []Mismatch {
	var list []Mismatch
	for _, name := range resources {
		if text, permanent := c.match(groups, name, namespaced); text != "" {
			list = append(list, Mismatch{name, text, permanent})
		}
	}
	return list
}

func (c *Catalog) match(groups []string, name string, namespaced bool) (text string, permanent bool) {
	base, sub, _ := strings.Cut(name, "/")
	if slices.Contains(onlyInRules, base) {
		return "", false
	}
	inGroups := func(r servedResource) bool { return slices.Contains(groups, r.group) || slices.Contains(groups, "*") }
	permanent = !slices.ContainsFunc(groups, isExtensible)
	for _, r := range c.resources {
		if r.Resource == base && inGroups(r) {
			text = r.mismatch(sub, namespaced)
			if text == "" {
				return "", false
			}
		}
	}
	if text != "" {
		return text, permanent
	}
	text = fmt.Sprintf("API group %s has no resource %q", groupsText(groups...), base)
	if i := slices.IndexFunc(c.resources, func(r servedResource) bool { return r.hasName(base) }); i >= 0 {
		r := c.resources[i]
		text = fmt.Sprintf("%s: use %q in API group %s", text, r.Resource, groupsText(r.group))
		return text, permanent || inGroups(r)
	}
	return text + ": see kubectl api-resources", permanent
}

func (r servedResource) mismatch(sub string, namespaced bool) string {
	if isExtensible(r.group) && !strings.HasSuffix(r.group, ".k8s.io") {
		// Accept every rule for a custom resource. Its webhooks may check permissions for any
		// subresource, in any namespace.
		return ""
	}
	if namespaced && r.Scope == "Cluster" && !slices.Contains(checkedInNamespace, r.Resource) {
		return fmt.Sprintf("resource %q is cluster-wide, so it matches nothing in a namespace", r.Resource)
	}
	var known []string
	for _, s := range r.Subresources {
		known = append(known, s.Name)
	}
	// Accept any subresource of nodes, because the kubelet checks some that the API server does not
	// list.
	if sub == "" || sub == "finalizers" || r.Resource == "nodes" || slices.Contains(known, sub) {
		return ""
	}
	return fmt.Sprintf("resource %q has no subresource %q, only %q", r.Resource, sub, known)
}

// isExtensible reports whether an API group can contain custom resources. The name of such a group
// must contain a dot.
func isExtensible(group string) bool { return group == "*" || strings.Contains(group, ".") }

func groupsText(groups ...string) string {
	names := make([]string, len(groups))
	for i, group := range groups {
		names[i] = strconv.Quote(group)
		if group == "" {
			names[i] += " (core)"
		}
	}
	return strings.Join(names, " or ")
}

// Quota checks the limits of the form count/RESOURCE.GROUP in a quota. It returns a mismatch for
// each limit whose resource does not exist in a namespace.
func (c *Catalog) Quota(hard map[string]string) []Mismatch {
	var list []Mismatch
	for _, name := range slices.Sorted(maps.Keys(hard)) {
		if counted, isCount := strings.CutPrefix(name, "count/"); isCount {
			base, group, _ := strings.Cut(counted, ".")
			if text, permanent := c.match([]string{group}, base, true); text != "" {
				list = append(list, Mismatch{name, name + " (count/RESOURCE.GROUP): " + text, permanent})
			}
		}
	}
	return list
}

// ClusterRole returns a mismatch if the ClusterRole does not exist.
func (c *Catalog) ClusterRole(name string) []Mismatch {
	if slices.Contains(c.clusterRoles, name) {
		return nil
	}
	return []Mismatch{{name, fmt.Sprintf("ClusterRole %q does not exist: see kubectl get clusterroles", name), true}}
}
