package cloudfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/internal/document"
)

var syntax = document.Syntax{Name: "the cloud", ShortForm: shortForm, UnsafeIfEmpty: map[string]string{
	"spec.keepNamespace":     "a new cloud's namespace could be deleted with the cloud",
	"spec.clusters":          "the cloud would leave all its clusters",
	"spec.quotas":            "the cloud would have no quota",
	"spec.defaultLimits":     "containers would get no limits",
	"spec.podSecurity":       "a new cloud could have no Pod Security Standard",
	"spec.expiration":        "certificates would last as long as the signer allows",
	"spec.expirationSeconds": "certificates would last as long as the signer allows",
	"spec.identities":        "users would get long-lived credentials instead of signing in",
	"clusters.cluster":       "the cloud would use the cluster with the same name as the reference",
	"clusters.name":          "an existing reference that is not named after its cluster would be deleted",
	"quotas.hard":            "the quota would limit nothing",
	"identities.suspended":   "the person would have access",
	"permissions.namespace":  "the permission would apply in the cloud's own namespace",
}}

// Decode reads a document of the kind [document.KindCloud], and fills in its defaults.
func Decode(doc document.Document) (*Cloud, error) {
	cloud := &Cloud{}
	warnings, err := doc.Decode(cloud, syntax)
	if err != nil {
		return nil, err
	}
	if err := cloud.complete(); err != nil {
		return nil, fmt.Errorf("cloud at line %d: %w", doc.Line, err)
	}
	cloud.warnings = slices.Concat(warnings, cloud.Spec.amountWarnings())
	return cloud, nil
}

func (s *spec) amountWarnings() []string {
	list := wire.AmountWarnings("defaultRequests", s.DefaultRequests)
	list = append(list, wire.AmountWarnings("defaultLimits", s.DefaultLimits)...)
	for _, q := range s.Quotas {
		list = append(list, wire.AmountWarnings("quota "+q.Name, q.Hard)...)
	}
	return list
}

func shortForm(text string, target any) (ok bool) {
	switch to := target.(type) {
	case *wire.CloudUser:
		to.UserName = text
	case *wire.CloudClusterRole:
		to.Name = text
	case *wire.CloudIdentity:
		to.Email = text
	case *cluster:
		to.Provider, to.Cluster, _ = strings.Cut(text, "/")
	default:
		return false
	}
	return true
}
