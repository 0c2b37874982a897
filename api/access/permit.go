package access

import (
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/format"
)

// Rule defines which roles may call a route; the zero value denies all requests.
type Rule struct {
	Roles []Role
	// People also admits everyone who has signed in at the OIDC provider, whatever their role. The
	// route must then limit them to their own objects.
	People bool
	// Open reports whether a request needs no authentication. If it is nil, all requests need it.
	Open func(*http.Request) bool
	// RecallPods lets a pod authenticate while Kubernetes is unreachable, based on an earlier
	// TokenReview or on its token's signature. It is meant for routes that only let a pod keep what
	// it already has, such as the renewal of a lease.
	RecallPods bool
	// signing is set in the rule for the remote signer, and has two effects. A pod token that was
	// verified earlier is accepted at once and reviewed again in the background, because a
	// validator's duty cannot wait for Kubernetes. Session cookies are ignored, because browsers
	// send them to every port of a host.
	signing bool
	// reviewAgain means that Kubernetes must accept a pod token now, even if it has accepted the
	// token before.
	reviewAgain bool
}

// isForValidator reports whether a validator's duties depend on the caller's request. That is true
// of requests to the remote signer and of lease renewals.
func (r Rule) isForValidator(c Caller) bool {
	return (r.signing || r.RecallPods) && slices.Contains(holderRule.Roles, c.Role)
}

// These are the common rules. Each one admits a role and the roles that have all of its rights.
var (
	Admins   = Rule{Roles: []Role{RoleAdmin}}
	Changers = Rule{Roles: []Role{RoleAdmin, RoleOperator}}
	Auditors = Rule{Roles: []Role{RoleAdmin, RoleAuditor}}
	Readers  = Rule{Roles: []Role{RoleAdmin, RoleOperator, RoleAuditor, RoleViewer}}
)

// Object is the resource that a request accesses. The zero value stands for the whole cluster.
type Object struct {
	// Filtered means that the handler itself limits the answer to what the caller can read.
	Filtered bool
	// Namespace, Pod and UID identify a pod. UID is empty if the request does not contain it.
	Namespace, Pod, UID string
	// Pool is set if the request is about a whole pool instead of a pod.
	Pool string
	// ConfirmsStop means that the request confirms that the pod is stopped. A pod may not confirm
	// that itself.
	ConfirmsStop bool
	// Clouds means that the request is about an object under /v2. Project is the object's project,
	// or empty if all projects share the object.
	Clouds  bool
	Project string
}

// Permit checks a request against the limits of its caller. It does not check the role, because
// [Gate.Admit] has already done that.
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
	case !c.mayActForPod(o.Namespace, o.Pod):
		return g.DenyAccess(c, "pod "+format.PodName(o.Namespace, o.Pod))
	case own == nil:
	case o.UID != "" && own.UID != "" && o.UID != own.UID:
		return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden, "pod %s has UID %s, not %s",
			c.Name, own.UID, o.UID))
	case o.ConfirmsStop:
		return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden,
			"only an operator can confirm that a pod is stopped"))
	}
	return nil
}

// DenyAccess returns the 403 error for a caller that asks for something outside the namespaces,
// projects or pools to which it is limited. The argument what names that resource in the message.
func (g *Gate) DenyAccess(c Caller, what string) error {
	return g.Deny(c.Remote, "limits", problem.New(problem.Forbidden,
		"%s is limited %s: no access to %s", c.Name, c.Limits(), what))
}
