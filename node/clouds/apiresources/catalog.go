// Package apiresources finds permissions and quotas that match nothing in a Kubernetes cluster.
// Kubernetes accepts such objects without a warning, and the user's requests later fail with
// Forbidden.
package apiresources

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Accept is the value of the Accept header that makes /api and /apis return all resources in one
// response (aggregated discovery).
const Accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList," +
	"application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList"

// Catalog lists the API resources and the ClusterRoles of a cluster. It does not change after
// [Parse].
type Catalog struct {
	resources    []servedResource
	clusterRoles []string
}

// servedResource describes a resource that the API server serves in one version of an API group.
type servedResource struct {
	group        string
	Resource     string   `json:"resource"`
	Singular     string   `json:"singularResource"`
	ShortNames   []string `json:"shortNames"`
	Scope        string   `json:"scope"`
	Subresources []struct {
		Name string `json:"subresource"`
	} `json:"subresources"`
}

type discoveryList struct {
	Kind  string `json:"kind"`
	Items []struct {
		Metadata struct {
			Name string `json:"name"`
		} `json:"metadata"`
		Versions []struct {
			Resources []servedResource `json:"resources"`
		} `json:"versions"`
	} `json:"items"`
}

// Parse builds the catalog of a cluster. It takes the names of the cluster's ClusterRoles, and the
// responses to discovery requests that were sent with the header [Accept].
func Parse(clusterRoles []string, responses ...[]byte) (*Catalog, error) {
	c := &Catalog{clusterRoles: clusterRoles}
	for _, response := range responses {
		var list discoveryList
		if err := json.Unmarshal(response, &list); err != nil {
			return nil, fmt.Errorf("parse API resources: %w", err)
		}
		if list.Kind != "APIGroupDiscoveryList" {
			return nil, fmt.Errorf("parse API resources: unexpected kind %.64q", list.Kind)
		}
		for _, group := range list.Items {
			for _, version := range group.Versions {
				for _, r := range version.Resources {
					r.group = group.Metadata.Name
					c.resources = append(c.resources, r)
				}
			}
		}
	}
	return c, nil
}

func (r servedResource) hasName(name string) bool {
	names := []string{r.Resource, r.Singular, r.Resource + "." + r.group}
	return slices.Contains(names, name) || slices.Contains(r.ShortNames, name)
}
