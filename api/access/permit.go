package access

import (
	"net/http"

	"github.com/keysteward/keysteward/api/problem"
)

// Rule defines which roles may call a route; the zero value denies all requests.
type Rule struct {
	Roles []Role
	// Open selects requests that need no authentication.
	Open func(*http.Request) bool
	// RecallPods accepts pod tokens that were verified before, while Kubernetes is unreachable. It
	// is for routes on which a pod can only keep what it has.
	RecallPods bool
	// signing accepts such tokens at once and has them reviewed in the background, because a duty cannot wait for
	// Kubernetes. It ignores the cookies of browsers, which send them to every port of a host.
	signing bool
}

// Rules by role.
var (
	Admins   = Rule{Roles: []Role{RoleAdmin}}
	Changers = Rule{Roles: []Role{RoleAdmin, RoleOperator}}
	Readers  = Rule{Roles: []Role{RoleAdmin, RoleOperator, RoleViewer}}
)

// Object is what a request is about; the zero value is the whole cluster.
type Object struct {
	// Filtered: the answer contains only what the caller can read.
	Filtered bool
	// The pod; the UID is empty if the request does not contain it.
	Namespace, Pod, UID string
	// Pool is what a request without a pod is about.
	Pool string
	// ConfirmsStop: the request confirms that a pod is stopped, which pods cannot do.
	ConfirmsStop bool
	// Clouds: the request is about an object under /v2, in Project or shared by all projects if
	// that is empty.
	Clouds  bool
	Project string
}

// Permit checks a request against the limits of its caller.
func (g *Gate) Permit(c Caller, o Object) error {
	if o.Filtered || !c.Limited() {
		return nil
	}
	switch own := c.Pod; {
	case o == Object{}:
		return g.DenyAccess(c, "the whole cluster")
	case o.Clouds && c.seesClouds() && (o.Project == "" || c.SeesProject(o.Project)):
	case o.Clouds && o.Project == "":
		return g.DenyAccess(c, "logical clouds")
	case o.Clouds:
		return g.DenyAccess(c, "project "+o.Project)
	case o.Pool != "" && !c.HasPool(o.Pool):
		return g.DenyAccess(c, "pool "+problem.Quote(o.Pool))
	case o.Pool != "":
	case !c.mayUse(o.Namespace, o.Pod):
		return g.DenyAccess(c, "pod "+o.Namespace+"/"+o.Pod)
	case own == nil:
	case o.UID != "" && own.UID != "" && o.UID != own.UID:
		return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden, "pod %s has UID %s, not %s", c.Name, own.UID, o.UID))
	case o.ConfirmsStop:
		return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden, "only an operator can confirm that a pod is stopped"))
	}
	return nil
}

// DenyAccess denies a limited caller access to something outside its limits.
func (g *Gate) DenyAccess(c Caller, what string) error {
	return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden, "%s is limited %s: no access to %s", c.Name, c.Limits(), what))
}
