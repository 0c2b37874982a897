// Package cloudfile reads and writes a logical cloud as one YAML document, and makes a Keysteward
// cluster match such a document (docs/clouds/logical-clouds.md). The document has all fields of
// [wire.LogicalCloud] under the same names, for compatibility with the output of "clouds get -o
// yaml" in earlier versions.
package cloudfile

import (
	"encoding/json"

	"github.com/keysteward/keysteward/api/wire"
)

// Cloud is the document of a logical cloud.
type Cloud struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Project string `json:"project"`
		wire.ObjectMetadata
	} `json:"metadata"`
	Spec   spec `json:"spec"`
	Status any  `json:"status,omitempty"` // Status is ignored when a file is read.

	// warnings are about fields of the file that have no value, or a value that is almost certainly
	// a mistake.
	warnings []string
}

// Path returns PROJECT/CLOUD.
func (c *Cloud) Path() string { return c.Metadata.Project + "/" + c.Metadata.Name }

type spec struct {
	wire.LogicalCloudSpec

	// Expiration is a short form of expirationSeconds, and PodSecurity is a short form of the Pod
	// Security labels.
	Expiration  string       `json:"expiration,omitempty"`
	PodSecurity string       `json:"podSecurity,omitempty"`
	Clusters    []cluster    `json:"clusters,omitempty"`
	Permissions []permission `json:"permissions,omitempty"`
	Quotas      []quota      `json:"quotas,omitempty"`
	KeyValues   []keyValues  `json:"keyValues,omitempty"`
}

// part is an entry of one of the lists in a cloud's spec. In the API, each entry is a separate
// object of type W.
type part[W any] interface {
	name() string
	object(namespace string) W
}

type named struct{ wire.ObjectMetadata }

func (n named) name() string { return n.Name }

type cluster struct {
	named

	Provider       string `json:"provider"`
	Cluster        string `json:"cluster"`
	LoadBalancerIP string `json:"loadBalancerIP,omitempty"`
}

func (c cluster) object(string) wire.ClusterReference {
	return wire.ClusterReference{Metadata: c.ObjectMetadata, Spec: wire.ClusterReferenceSpec{
		ClusterProvider: c.Provider, Cluster: c.Cluster, LoadBalancerIP: c.LoadBalancerIP,
	}}
}

// permission applies to the cloud's namespace unless it sets Namespace or ClusterWide. In the API,
// an empty namespace means cluster-wide.
type permission struct {
	named

	Namespace     string   `json:"namespace,omitempty"`
	ClusterWide   bool     `json:"clusterWide,omitempty"`
	APIGroups     []string `json:"apiGroups"`
	Resources     []string `json:"resources"`
	ResourceNames []string `json:"resourceNames,omitempty"`
	Verbs         []string `json:"verbs"`
	Users         []string `json:"users,omitempty"`
	Groups        []string `json:"groups,omitempty"`
}

func (p permission) object(namespace string) wire.UserPermission {
	if p.ClusterWide || p.Namespace != "" {
		namespace = p.Namespace
	}
	return wire.UserPermission{Metadata: p.ObjectMetadata, Spec: wire.UserPermissionSpec{
		Namespace: namespace, APIGroups: p.APIGroups, Resources: p.Resources, ResourceNames: p.ResourceNames,
		Verbs: p.Verbs, Users: p.Users, Groups: p.Groups,
	}}
}

type quota struct {
	named

	Hard map[string]string `json:"hard"`
}

func (q quota) object(string) wire.ClusterQuota {
	return wire.ClusterQuota{Metadata: q.ObjectMetadata, Spec: q.Hard}
}

type keyValues struct {
	named

	KV []json.RawMessage `json:"kv"`
}

func (k keyValues) object(string) wire.KeyValues {
	return wire.KeyValues{
		Metadata: k.ObjectMetadata,
		Spec:     wire.KeyValuesSpec{Kv: append([]json.RawMessage{}, k.KV...)},
	}
}

func (c *Cloud) object() wire.LogicalCloud {
	return wire.LogicalCloud{Metadata: c.Metadata.ObjectMetadata, Spec: c.Spec.LogicalCloudSpec}
}

func keepsNamespace(s wire.LogicalCloudSpec) bool { return s.KeepNamespace != nil && *s.KeepNamespace }

func deletesVolumes(s wire.LogicalCloudSpec) bool { return s.KeepNamespace != nil && !*s.KeepNamespace }

// withStoredSafeguards returns a copy of the document that has the stored Pod Security level and a
// stored keepNamespace: true, unless the document sets them. A stored false is not carried over: it
// lasts only while the document has it.
func (c *Cloud) withStoredSafeguards(stored wire.LogicalCloudSpec) *Cloud {
	completed := *c
	completed.Spec.Labels = LabelsToSend(c.Spec.Labels, stored.Labels)
	if c.Spec.KeepNamespace == nil && keepsNamespace(stored) {
		completed.Spec.KeepNamespace = stored.KeepNamespace
	}
	return &completed
}
