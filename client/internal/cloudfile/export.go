package cloudfile

import (
	"context"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
)

// Export reads the parts of a cloud and returns its document.
func Export(ctx context.Context, c *client.Client, project string, from wire.LogicalCloud) (*Cloud, error) {
	cloud := &Cloud{
		APIVersion: document.APIVersion,
		Kind:       document.KindCloud,
		Spec:       spec{LogicalCloudSpec: from.Spec},
		Status:     from.Status,
	}
	cloud.Metadata.Project = project
	cloud.Metadata.ObjectMetadata = from.Metadata
	s := &cloud.Spec
	name := from.Metadata.Name
	err := forEachObject(ctx, c.References(project, name), func(r wire.ClusterReference) {
		s.Clusters = append(s.Clusters, cluster{
			named{r.Metadata},
			r.Spec.ClusterProvider,
			r.Spec.Cluster,
			r.Spec.LoadBalancerIP,
		})
	})
	if err == nil {
		err = forEachObject(ctx, c.Permissions(project, name), func(p wire.UserPermission) {
			s.Permissions = append(s.Permissions, permissionOf(p, s.Namespace))
		})
	}
	if err == nil {
		err = forEachObject(ctx, c.Quotas(project, name), func(q wire.ClusterQuota) {
			s.Quotas = append(s.Quotas, quota{named{q.Metadata}, q.Spec})
		})
	}
	if err == nil {
		err = forEachObject(ctx, c.KeyValues(project, name), func(k wire.KeyValues) {
			s.KeyValues = append(s.KeyValues, keyValues{named{k.Metadata}, k.Spec.Kv})
		})
	}
	return cloud, err
}

func forEachObject[W any](ctx context.Context, objects client.Editable[W], add func(W)) error {
	list, err := objects.List(ctx)
	for _, object := range list {
		add(object)
	}
	return err
}

func permissionOf(from wire.UserPermission, cloudNamespace string) permission {
	s := from.Spec
	p := permission{
		named: named{from.Metadata}, ClusterWide: s.Namespace == "", APIGroups: s.APIGroups, Resources: s.Resources,
		ResourceNames: s.ResourceNames, Verbs: s.Verbs, Users: s.Users, Groups: s.Groups,
	}
	if s.Namespace != cloudNamespace {
		p.Namespace = s.Namespace
	}
	return p
}
