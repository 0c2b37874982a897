package kubeclient

import (
	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// ApplyConfiguration holds the fields to send in a server-side apply. Unlike the types of
// k8s.io/api, it leaves empty fields out of the request. That matters because a field manager owns
// every field that it sends. The API server removes an owned field once the manager omits it, but
// keeps the fields that the manager never sent.
type ApplyConfiguration struct {
	metav1.TypeMeta `json:",inline"`

	Metadata ApplyMeta `json:"metadata"`
	// Spec is for a ResourceQuota or LimitRange.
	Spec  *ApplyLimits      `json:"spec,omitempty"`
	Rules []rbac.PolicyRule `json:"rules,omitempty"` // Rules is for a Role or ClusterRole.
	// Subjects is for a RoleBinding or ClusterRoleBinding.
	Subjects []rbac.Subject `json:"subjects,omitempty"`
	// RoleRef is for a RoleBinding or ClusterRoleBinding.
	RoleRef *rbac.RoleRef `json:"roleRef,omitempty"`
}

// ApplyMeta is the metadata of [ApplyConfiguration].
type ApplyMeta struct {
	Name        string            `json:"name"`
	Namespace   string            `json:"namespace,omitempty"`
	UID         types.UID         `json:"uid,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

// ApplyLimits is the specification of a ResourceQuota or LimitRange.
type ApplyLimits struct {
	Hard   core.ResourceList     `json:"hard,omitempty"`
	Limits []core.LimitRangeItem `json:"limits,omitempty"`
}

// NewApplyConfiguration returns a configuration with only the metadata.
func NewApplyConfiguration(version schema.GroupVersion, kind string, meta ApplyMeta) *ApplyConfiguration {
	return &ApplyConfiguration{TypeMeta: metav1.TypeMeta{Kind: kind, APIVersion: version.String()}, Metadata: meta}
}
