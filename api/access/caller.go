package access

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Role determines which operations a caller may use.
type Role string

// These are the roles. An admin can do everything, an operator manages allocations, and a viewer
// reads what is not secret. An auditor is a viewer who also reads audit records and lists tokens. A
// pod manages its own allocation. A user gets only its own credentials for logical clouds.
const (
	RoleAdmin    Role = "admin"
	RoleOperator Role = "operator"
	RoleAuditor  Role = "auditor"
	RoleViewer   Role = "viewer"
	RolePod      Role = "pod"
	RoleUser     Role = "user"
)

// assignableRoles are the roles that a client certificate or an entry of the token file can have.
var assignableRoles = []Role{RoleAdmin, RoleOperator, RoleAuditor, RoleViewer}

// assignableRolesText names the assignableRoles in errors.
const assignableRolesText = "admin, operator, auditor or viewer"

// These are the authentication methods. The values appear in audit records.
const (
	byToken       = "token"
	byTokenFile   = "token-file"
	byCertificate = "certificate"
	byPodToken    = "pod"
)

// Caller is the sender of a request, with its role and its limits.
type Caller struct {
	// Name is the name of the token, certificate or OIDC user, or NAMESPACE/NAME of the pod. It is
	// "anonymous" on routes that need no authentication.
	Name string
	Role Role
	// Remote is the host that the request came from.
	Remote string
	// Namespaces, Projects and Pools limit the caller. If all three are empty, every role but pod
	// and user has access to the whole cluster. If both Namespaces and Pools are set, a pod must
	// match both.
	Namespaces, Projects, Pools []string
	// Method is how the caller authenticated. Credential is the ID of its token, the serial number
	// of its certificate, or the UID and service account of its pod.
	Method, Credential string
	// Pod is set if the caller has the role pod. If the caller used an access token, the UID is
	// empty, and the token is valid for every pod with that namespace and name.
	Pod *podtoken.Pod
	// MaxKeys is the maximum number of keys that the pod may request.
	MaxKeys int
	// RemoteKeysOnly means that the pod gets no keystores and must use the remote signer.
	RemoteKeysOnly bool
	// Person is set if the caller has signed in at the OIDC provider.
	Person *User
	// CommandLineEnd is when the caller's session ends. It is set only for CLI sessions.
	CommandLineEnd time.Time

	state func() *fsm.View // state is used to look up the pools of pods and keys.
}

// forPod restricts a caller whose access token has the role "pod" to the named pod in the token's
// only namespace. Callers with other roles are returned unchanged.
//
// The restricted caller gets no keystores, because its token is not tied to a pod UID. If keystores
// were allowed, the caller could claim another UID to switch its keys between keystores and the
// remote signer.
func (c Caller) forPod(name string, maxKeys int) Caller {
	if c.Role == RolePod {
		c.Pod = &podtoken.Pod{Namespace: c.Namespaces[0], Name: name}
		c.Namespaces = nil
		c.MaxKeys = maxKeys
		c.RemoteKeysOnly = true
	}
	return c
}

// OfPod returns the suffix " of pod NAMESPACE/NAME", which messages append to a token's name. It is
// empty if the caller is not a pod.
func (c Caller) OfPod() string {
	if c.Pod == nil {
		return ""
	}
	return " of pod " + format.PodName(c.Pod.Namespace, c.Pod.Name)
}

// Proto returns the caller in the form that commands and audit records use.
func (c Caller) Proto() *fsmpb.Caller {
	return &fsmpb.Caller{
		Name:       c.Name,
		Role:       string(c.Role),
		Remote:     c.Remote,
		Method:     c.Method,
		Credential: c.Credential,
	}
}

// Limited reports whether the caller has access to a part of the cluster only.
func (c Caller) Limited() bool {
	return c.Pod != nil || c.Role == RoleUser || len(c.Namespaces)+len(c.Projects)+len(c.Pools) > 0
}

// Key identifies the caller for rate limits.
func (c Caller) Key() string {
	if c.Method == "" {
		return "address " + addressPrefix(c.Remote)
	}
	return c.Method + " " + c.Credential + " " + c.Name
}

// Sees reports whether the caller may read information about a pod.
func (c Caller) Sees(namespace, pod string) bool {
	if len(c.Pools) == 0 || c.Pod != nil {
		return c.allowsPodName(namespace, pod)
	}
	return c.mayActForPod(namespace, pod) && len(c.state().PoolsOfPod(namespace, pod)) > 0
}

// mayActForPod reports whether the caller may act for a pod. Unlike [Caller.Sees], it also accepts
// a pod that belongs to no pool yet. A caller that is limited to pools must have access to every
// pool that the pod belongs to.
func (c Caller) mayActForPod(namespace, pod string) bool {
	if !c.allowsPodName(namespace, pod) {
		return false
	}
	if len(c.Pools) == 0 || c.Pod != nil {
		return true
	}
	forbidden := func(pool string) bool { return !c.InPool(pool) }
	return !slices.ContainsFunc(c.state().PoolsOfPod(namespace, pod), forbidden)
}

// SeesInPool reports whether the caller's limits allow both the pod and the pool.
func (c Caller) SeesInPool(namespace, pod, pool string) bool {
	return c.allowsPodName(namespace, pod) && c.InPool(pool)
}

// InPool reports whether the caller may use the named pool, or a part of it. An empty name means
// the default pool.
func (c Caller) InPool(name string) bool {
	return len(c.Pools) == 0 || slices.Contains(c.Pools, cmp.Or(name, fsm.DefaultPool))
}

// HasPool reports whether the caller has access to a whole pool. It returns false for a caller that
// is limited to namespaces or to one pod.
func (c Caller) HasPool(name string) bool {
	hasWholePool := c.Pod == nil && len(c.Namespaces) == 0 && len(c.Pools) > 0 && c.InPool(name)
	return !c.Limited() || hasWholePool
}

// allowsPodName reports whether the caller's limits allow a pod's namespace and name. It does not
// check the pod's pools.
func (c Caller) allowsPodName(namespace, pod string) bool {
	switch {
	case !c.Limited():
		return true
	case c.Pod != nil:
		return namespace == c.Pod.Namespace && pod == c.Pod.Name
	}
	limitedByPoolsOnly := len(c.Namespaces) == 0 && len(c.Pools) > 0
	return slices.Contains(c.Namespaces, namespace) || limitedByPoolsOnly
}

// seesClouds reports whether the caller may read any part of the API for logical clouds (/v2).
func (c Caller) seesClouds() bool {
	hasProjects := c.Pod == nil && len(c.Projects) > 0
	return !c.Limited() || hasProjects
}

// SeesProject reports whether the caller has access to a project.
func (c Caller) SeesProject(project string) bool {
	hasProject := c.Pod == nil && slices.Contains(c.Projects, project)
	return !c.Limited() || hasProject
}

// SeesKey reports whether the caller may read information about a key. A caller that is limited to
// pools never sees the keys of other pools. If it has access to a whole pool, it sees all keys of
// that pool. Otherwise a limited caller sees a key if a pod that the caller sees holds the key, has
// reserved it, or held it before the key's quarantine. It also sees a retired key whose last
// holder was one of its pods.
func (c Caller) SeesKey(k *fsmpb.Key) bool {
	if len(c.Pools) > 0 {
		if pool := c.state().PoolOf(k); c.HasPool(pool) || !c.InPool(pool) {
			return c.InPool(pool)
		}
	}
	if !c.Limited() {
		return true
	}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
		namespace, pod, wasHeld := strings.Cut(k.GetFormerHolder(), "/")
		return wasHeld && c.allowsPodName(namespace, pod)
	}
	if h := k.GetHolder(); h != nil && c.Sees(h.GetNamespace(), h.GetName()) {
		return true
	}
	namespace, pod, reserved := strings.Cut(k.GetReservedBy(), "/")
	return reserved && c.Sees(namespace, pod)
}

// Limits describes the caller's limits in words that can follow "limited", such as "to the pools a,
// b".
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
	if c.Role == RoleUser && c.Person != nil {
		parts = append(parts, "to this person's own kubeconfigs")
	}
	return strings.Join(parts, " and ")
}

// CheckLimits rejects invalid names of namespaces, projects and pools.
func CheckLimits(namespaces, projects, pools []string) error {
	for _, l := range []struct {
		field string
		names []string
		valid func(string) bool
	}{
		{"namespaces", namespaces, naming.IsLabel},
		{"projects", projects, naming.Object.MatchString},
		{"pools", pools, naming.IsLabel},
	} {
		if len(l.names) > fsm.MaxTokenLimits {
			return problem.BadField(l.field, "%d entries: expected at most %d", len(l.names), fsm.MaxTokenLimits)
		}
		for i, name := range l.names {
			if !l.valid(name) || slices.Contains(l.names[:i], name) {
				return problem.BadField(l.field, "invalid or duplicate name %s", problem.Quote(name))
			}
		}
	}
	return nil
}

// ReadsAudit reports whether the caller may read audit records. A caller with limits never may,
// because the records concern all owners, and a part of them cannot be verified.
func (c Caller) ReadsAudit() bool { return slices.Contains(Auditors.Roles, c.Role) && !c.Limited() }
