package access

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/naming"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Role is what a caller may do.
type Role string

// An admin can do everything, an operator manages allocations, a viewer reads what is not secret. A
// pod manages its own allocation. A user gets its own credential of one logical cloud.
const (
	RoleAdmin    Role = "admin"
	RoleOperator Role = "operator"
	RoleViewer   Role = "viewer"
	RolePod      Role = "pod"
	RoleUser     Role = "user"
)

// givenRoles are those that certificates and tokens of a file can have.
var givenRoles = []Role{RoleAdmin, RoleOperator, RoleViewer}

// How callers authenticate, as audit records name it.
const (
	byToken       = "token"
	byTokenFile   = "token-file"
	byCertificate = "certificate"
	byPodToken    = "pod"
)

// Caller is who sends a request.
type Caller struct {
	// Name of the token or certificate, or namespace and name of the pod; "anonymous" for routes
	// without authentication.
	Name string
	Role Role
	// Remote is the host that the request came from.
	Remote string
	// Namespaces, Projects and Pools limit the caller; if all are empty, it has access to the whole cluster. With namespaces and
	// pools, it has the pods that are in both.
	Namespaces, Projects, Pools []string
	// Method is how the caller authenticated. Credential is the ID of its token, the serial number
	// of its certificate, or the UID and service account of its pod.
	Method, Credential string
	// Pod is set for the role pod. An access token names no UID, and stands for every UID of the pod's name.
	Pod *podtoken.Pod
	// MaxKeys limits the keys of a pod.
	MaxKeys int
	// RemoteKeysOnly: the pod may use keys through the remote signer only.
	RemoteKeysOnly bool

	state func() *fsm.View // tells the pools of pods and keys
}

// forPod limits a caller with the role pod to that pod of its only namespace. It gets no keystores, because it could
// escape the custody of its keys under another UID.
func (c Caller) forPod(name string, maxKeys int) Caller {
	if c.Role == RolePod {
		c.Pod = &podtoken.Pod{Namespace: c.Namespaces[0], Name: name}
		c.Namespaces = nil
		c.MaxKeys = maxKeys
		c.RemoteKeysOnly = true
	}
	return c
}

// Proto is the caller in commands and audit records.
func (c Caller) Proto() *fsmpb.Caller {
	return &fsmpb.Caller{Name: c.Name, Role: string(c.Role), Remote: c.Remote, Method: c.Method, Credential: c.Credential}
}

// Limited reports whether the caller has access to a part of the cluster only.
func (c Caller) Limited() bool {
	return c.Pod != nil || len(c.Namespaces)+len(c.Projects)+len(c.Pools) > 0
}

// Key identifies the caller for rate limits.
func (c Caller) Key() string {
	if c.Method == "" {
		return "address " + network(c.Remote)
	}
	return c.Method + " " + c.Credential + " " + c.Name
}

// Sees reports whether the caller can read about a pod.
func (c Caller) Sees(namespace, pod string) bool {
	if len(c.Pools) == 0 || c.Pod != nil {
		return c.hasName(namespace, pod)
	}
	return c.mayUse(namespace, pod) && len(c.state().PoolsOfPod(namespace, pod)) > 0
}

// mayUse is [Caller.Sees], also for a pod that has no pool yet.
func (c Caller) mayUse(namespace, pod string) bool {
	return c.hasName(namespace, pod) && (len(c.Pools) == 0 || c.Pod != nil ||
		!slices.ContainsFunc(c.state().PoolsOfPod(namespace, pod), func(pool string) bool { return !c.InPool(pool) }))
}

// SeesInPool reports whether the caller has access to what a pod does with the keys of a pool.
func (c Caller) SeesInPool(namespace, pod, pool string) bool {
	return c.hasName(namespace, pod) && c.InPool(pool)
}

// InPool reports whether the caller's limit to pools, if it has one, allows this one.
func (c Caller) InPool(name string) bool {
	return len(c.Pools) == 0 || slices.Contains(c.Pools, cmp.Or(name, fsm.DefaultPool))
}

// HasPool reports whether the caller has access to a whole pool.
func (c Caller) HasPool(name string) bool {
	return !c.Limited() || c.Pod == nil && len(c.Namespaces) == 0 && len(c.Pools) > 0 && c.InPool(name)
}

func (c Caller) hasName(namespace, pod string) bool {
	switch {
	case !c.Limited():
		return true
	case c.Pod != nil:
		return namespace == c.Pod.Namespace && pod == c.Pod.Name
	}
	return slices.Contains(c.Namespaces, namespace) || len(c.Namespaces) == 0 && len(c.Pools) > 0
}

// seesClouds reports whether the caller can read anything under /v2.
func (c Caller) seesClouds() bool { return !c.Limited() || c.Pod == nil && len(c.Projects) > 0 }

// SeesProject reports whether the caller has access to a project.
func (c Caller) SeesProject(project string) bool {
	return !c.Limited() || c.Pod == nil && slices.Contains(c.Projects, project)
}

// SeesKey reports whether the caller can read about a key: one of its pools; one that its pods hold, request, or held
// before the quarantine; or a retired one, because its last holder must learn of that.
func (c Caller) SeesKey(k *fsmpb.Key) bool {
	if len(c.Pools) > 0 {
		if pool := c.state().PoolOf(k); c.HasPool(pool) || !c.InPool(pool) {
			return c.InPool(pool)
		}
	}
	if !c.Limited() || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
		return true
	}
	if h := k.GetHolder(); h != nil && c.Sees(h.GetNamespace(), h.GetName()) {
		return true
	}
	namespace, pod, reserved := strings.Cut(k.GetReservedBy(), "/")
	return reserved && c.Sees(namespace, pod)
}

// Limits describes the limits of the caller, to follow "limited".
func (c Caller) Limits() string {
	var parts []string
	if c.Pod != nil {
		parts = append(parts, "to its own keys")
	}
	if len(c.Namespaces) > 0 {
		parts = append(parts, "to the namespaces "+strings.Join(c.Namespaces, ", "))
	}
	if len(c.Projects) > 0 {
		parts = append(parts, "to the projects "+strings.Join(c.Projects, ", "))
	}
	if len(c.Pools) > 0 {
		parts = append(parts, "to the pools "+strings.Join(c.Pools, ", "))
	}
	return strings.Join(parts, " and ")
}

// CheckLimits rejects invalid names of namespaces, projects and pools.
func CheckLimits(namespaces, projects, pools []string) error {
	for _, l := range []struct {
		field string
		names []string
		fits  func(string) bool
	}{
		{"namespaces", namespaces, naming.IsLabel},
		{"projects", projects, naming.Object.MatchString},
		{"pools", pools, naming.IsLabel},
	} {
		if len(l.names) > fsm.MaxTokenLimits {
			return problem.BadField(l.field, "%d entries: expected at most %d", len(l.names), fsm.MaxTokenLimits)
		}
		for i, name := range l.names {
			if !l.fits(name) || slices.Contains(l.names[:i], name) {
				return problem.BadField(l.field, "invalid or duplicate name %s", problem.Quote(name))
			}
		}
	}
	return nil
}
