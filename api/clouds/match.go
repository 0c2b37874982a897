package clouds

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
)

const (
	// matchTimeout is how long a request waits for the Kubernetes clusters to list their API
	// resources. If they do not answer in time, the change is accepted. A mismatch then appears
	// later as a remark in the cloud's status.
	matchTimeout = 2 * time.Second
	// sampledClusters is how many of the registered Kubernetes clusters are checked if a cloud does
	// not refer to any cluster yet.
	sampledClusters = 3
)

// matcher returns the names in an object that one Kubernetes cluster does not know.
type matcher func(*apiresources.Catalog) []apiresources.Mismatch

func (s *Service) clouds() objectHandlers[*fsmpb.LogicalCloud, wire.LogicalCloud] {
	return clouds.checkedBy(s.matchClusterRoles)
}

func (s *Service) permissions() objectHandlers[*fsmpb.UserPermission, wire.UserPermission] {
	return permissions.checkedBy(s.matchPermission)
}

func (s *Service) quotas() objectHandlers[*fsmpb.ClusterQuota, wire.ClusterQuota] {
	return quotas.checkedBy(s.matchQuota)
}

func (s *Service) matchPermission(c *httpserver.Call, p *fsmpb.UserPermission) error {
	find := func(in *apiresources.Catalog) []apiresources.Mismatch {
		return in.Rule(p.GetApiGroups(), p.GetResources(), p.GetNamespace() != "")
	}
	return s.rejectUnknownNames(c, p.GetProject(), p.GetCloud(), "spec.resources", find)
}

// matchQuota checks that the Kubernetes clusters know the resources that a quota names. Names in
// the removed API group "extensions", such as count/deployments.extensions, are accepted because
// EMCO's examples use them. They only cause a remark in the cloud's status.
func (s *Service) matchQuota(c *httpserver.Call, q *fsmpb.ClusterQuota) error {
	find := func(in *apiresources.Catalog) []apiresources.Mismatch {
		return slices.DeleteFunc(in.Quota(q.GetHard()), func(m apiresources.Mismatch) bool {
			return strings.HasSuffix(m.Name, ".extensions")
		})
	}
	return s.rejectUnknownNames(c, q.GetProject(), q.GetCloud(), "spec", find)
}

// matchClusterRoles checks that newly granted ClusterRoles exist. Earlier grants are not checked,
// so that a deleted ClusterRole cannot block a change such as the removal of a user. Only the
// cloud's own clusters are checked, because ClusterRoles differ between clusters.
func (s *Service) matchClusterRoles(c *httpserver.Call, k *fsmpb.LogicalCloud) error {
	project := k.GetProject()
	name := k.GetMetadata().GetName()
	old := byName(slices.Values(c.Node().View().Cloud(project, name).GetClusterRoles()),
		(*fsmpb.ClusterRoleGrant).GetName)
	if len(k.GetClusterRoles()) == 0 || len(referencedClusters(c.Node().View(), project, name)) == 0 {
		return nil
	}
	find := func(in *apiresources.Catalog) (list []apiresources.Mismatch) {
		for _, r := range k.GetClusterRoles() {
			if old[r.GetName()] == nil {
				list = append(list, in.ClusterRole(r.GetName())...)
			}
		}
		return list
	}
	return s.rejectUnknownNames(c, project, name, "spec.clusterRoles", find)
}

// rejectUnknownNames rejects resource or role names that none of the cloud's reachable Kubernetes
// clusters knows. The function find looks the names up in one cluster's catalog of API resources
// and ClusterRoles. A name is accepted if a later installation could make it valid. The catalogs
// are cached, so they are fetched again before a name is rejected.
func (s *Service) rejectUnknownNames(c *httpserver.Call, project, cloud, field string, find matcher) error {
	ctx, cancel := context.WithTimeout(c.Context(), matchTimeout)
	defer cancel()
	view := c.Node().View()
	clusters := referencedClusters(view, project, cloud)
	if len(clusters) == 0 {
		clusters = slices.DeleteFunc(slices.Collect(view.AllKubernetesClusters()), isUnhealthy)
		clusters = clusters[:min(len(clusters), sampledClusters)]
	}
	clusters = slices.DeleteFunc(clusters, isUnhealthy)
	if len(s.mismatches(ctx, clusters, find, false)) == 0 {
		return nil
	}
	if list := s.mismatches(ctx, clusters, find, true); len(list) > 0 {
		return problem.BadField(field, "%s", list[0].Text)
	}
	return nil
}

func isUnhealthy(k *fsmpb.KubernetesCluster) bool { return k.GetHealth().GetCode() != "" }

func referencedClusters(v *fsm.View, project, cloud string) []*fsmpb.KubernetesCluster {
	var list []*fsmpb.KubernetesCluster
	for r := range v.ClusterReferences(project, cloud) {
		list = append(list, v.KubernetesCluster(r.GetProvider(), r.GetCluster()))
	}
	return list
}

// mismatches returns the names that are invalid in every cluster that answers. It leaves out names
// that could become valid when something is installed later.
func (s *Service) mismatches(
	ctx context.Context, clusters []*fsmpb.KubernetesCluster, find matcher, fresh bool,
) []apiresources.Mismatch {
	var common []apiresources.Mismatch
	for _, k := range clusters {
		catalog := s.clusters.Catalog(ctx, k.GetProvider(), k.GetMetadata().GetName(), fresh)
		if catalog == nil {
			continue
		}
		common = slices.DeleteFunc(find(catalog), func(m apiresources.Mismatch) bool {
			hasSameName := func(o apiresources.Mismatch) bool { return o.Name == m.Name }
			fitsElsewhere := common != nil && !slices.ContainsFunc(common, hasSameName)
			return !m.Permanent || fitsElsewhere
		})
		if len(common) == 0 {
			break
		}
	}
	return common
}
