package kubeclient

import (
	"context"
	"net/http"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/client-go/rest"
)

type (
	// Namespaces is the client of Namespace objects.
	Namespaces = Resource[*core.Namespace, *core.NamespaceList]
	// Nodes is the client of Node objects.
	Nodes = Resource[*core.Node, *core.NodeList]
	// Pods is the client of Pod objects.
	Pods = Resource[*core.Pod, *core.PodList]
	// Events is the client of Event objects.
	Events = Resource[*core.Event, *core.EventList]
	// Secrets is the client of Secret objects.
	Secrets = Resource[*core.Secret, *core.SecretList]
	// ConfigMaps is the client of ConfigMap objects.
	ConfigMaps = Resource[*core.ConfigMap, *core.ConfigMapList]
	// ServiceAccounts is the client of ServiceAccount objects.
	ServiceAccounts = Resource[*core.ServiceAccount, *core.ServiceAccountList]
	// ResourceQuotas is the client of ResourceQuota objects.
	ResourceQuotas = Resource[*core.ResourceQuota, *core.ResourceQuotaList]
	// LimitRanges is the client of LimitRange objects.
	LimitRanges = Resource[*core.LimitRange, *core.LimitRangeList]
	// StatefulSets is the client of StatefulSet objects.
	StatefulSets = Resource[*apps.StatefulSet, *apps.StatefulSetList]
	// Roles is the client of Role objects.
	Roles = Resource[*rbac.Role, *rbac.RoleList]
	// RoleBindings is the client of RoleBinding objects.
	RoleBindings = Resource[*rbac.RoleBinding, *rbac.RoleBindingList]
	// ClusterRoles is the client of ClusterRole objects.
	ClusterRoles = Resource[*rbac.ClusterRole, *rbac.ClusterRoleList]
	// ClusterRoleBindings is the client of ClusterRoleBinding objects.
	ClusterRoleBindings = Resource[*rbac.ClusterRoleBinding, *rbac.ClusterRoleBindingList]
)

// Core is the client of the core API group.
type Core struct{ client rest.Interface }

// NewCore creates a client without connecting. If httpClient is nil, it creates the HTTP client
// from config.
func NewCore(config *rest.Config, httpClient *http.Client) (*Core, error) {
	client, err := connect(config, httpClient, core.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	return &Core{client}, nil
}

// Namespaces returns the client of namespaces.
func (g *Core) Namespaces() *Namespaces {
	return newResource[core.Namespace, core.NamespaceList](g.client, "namespaces", "")
}

// Nodes returns the client of nodes.
func (g *Core) Nodes() *Nodes {
	return newResource[core.Node, core.NodeList](g.client, "nodes", "")
}

// Pods returns the client of pods in a namespace. "" means all namespaces.
func (g *Core) Pods(namespace string) *Pods {
	return newResource[core.Pod, core.PodList](g.client, "pods", namespace)
}

// Events returns the client of events in a namespace. "" means all namespaces.
func (g *Core) Events(namespace string) *Events {
	return newResource[core.Event, core.EventList](g.client, "events", namespace)
}

// Secrets returns the client of secrets in a namespace. "" means all namespaces.
func (g *Core) Secrets(namespace string) *Secrets {
	return newResource[core.Secret, core.SecretList](g.client, "secrets", namespace)
}

// ConfigMaps returns the client of configmaps in a namespace. "" means all namespaces.
func (g *Core) ConfigMaps(namespace string) *ConfigMaps {
	return newResource[core.ConfigMap, core.ConfigMapList](g.client, "configmaps", namespace)
}

// ServiceAccounts returns the client of serviceaccounts in a namespace. "" means all namespaces.
func (g *Core) ServiceAccounts(namespace string) *ServiceAccounts {
	return newResource[core.ServiceAccount, core.ServiceAccountList](g.client, "serviceaccounts", namespace)
}

// Read returns a document that is not a resource, such as /version. accept is the Accept header of
// the request.
func (g *Core) Read(ctx context.Context, path, accept string) ([]byte, error) {
	return g.client.Get().AbsPath(path).SetHeader("Accept", accept).DoRaw(ctx)
}

// REST returns the client for requests with absolute paths.
func (g *Core) REST() rest.Interface { return g.client }

// ResourceQuotas returns the client of resourcequotas in a namespace. "" means all namespaces.
func (g *Core) ResourceQuotas(namespace string) *ResourceQuotas {
	return newResource[core.ResourceQuota, core.ResourceQuotaList](g.client, "resourcequotas", namespace)
}

// LimitRanges returns the client of limitranges in a namespace. "" means all namespaces.
func (g *Core) LimitRanges(namespace string) *LimitRanges {
	return newResource[core.LimitRange, core.LimitRangeList](g.client, "limitranges", namespace)
}

// Apps is the client of apps/v1.
type Apps struct{ client rest.Interface }

// NewApps creates a client without connecting. If httpClient is nil, it creates the HTTP client
// from config.
func NewApps(config *rest.Config, httpClient *http.Client) (*Apps, error) {
	client, err := connect(config, httpClient, apps.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	return &Apps{client}, nil
}

// StatefulSets returns the client of statefulsets in a namespace. "" means all namespaces.
func (g *Apps) StatefulSets(namespace string) *StatefulSets {
	return newResource[apps.StatefulSet, apps.StatefulSetList](g.client, "statefulsets", namespace)
}

// RBAC is the client of rbac.authorization.k8s.io/v1.
type RBAC struct{ client rest.Interface }

// NewRBAC creates a client without connecting. If httpClient is nil, it creates the HTTP client
// from config.
func NewRBAC(config *rest.Config, httpClient *http.Client) (*RBAC, error) {
	client, err := connect(config, httpClient, rbac.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	return &RBAC{client}, nil
}

// Roles returns the client of roles in a namespace. "" means all namespaces.
func (g *RBAC) Roles(namespace string) *Roles {
	return newResource[rbac.Role, rbac.RoleList](g.client, "roles", namespace)
}

// RoleBindings returns the client of rolebindings in a namespace. "" means all namespaces.
func (g *RBAC) RoleBindings(namespace string) *RoleBindings {
	return newResource[rbac.RoleBinding, rbac.RoleBindingList](g.client, "rolebindings", namespace)
}

// ClusterRoles returns the client of clusterroles.
func (g *RBAC) ClusterRoles() *ClusterRoles {
	return newResource[rbac.ClusterRole, rbac.ClusterRoleList](g.client, "clusterroles", "")
}

// ClusterRoleBindings returns the client of clusterrolebindings.
func (g *RBAC) ClusterRoleBindings() *ClusterRoleBindings {
	return newResource[rbac.ClusterRoleBinding, rbac.ClusterRoleBindingList](g.client, "clusterrolebindings", "")
}
