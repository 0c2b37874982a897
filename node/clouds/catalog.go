package clouds

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/apiresources"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

const (
	// catalogAge is how long a cluster's list of API resources and ClusterRoles is cached.
	catalogAge = time.Minute
	maxRemarks = 16
)

type catalogCache struct {
	reading singleflight.Group
	last    atomic.Pointer[datedCatalog]
}

type datedCatalog struct {
	*apiresources.Catalog // The catalog is nil if it could not be read.
	at                    time.Time
}

// Catalog returns the API resources and ClusterRoles of a cluster, or nil if they are unknown.
// Unless fresh is set, the result may be a minute old.
func (c *Controller) Catalog(ctx context.Context, provider, cluster string, fresh bool) *apiresources.Catalog {
	conn, _, err := c.connection(ctx, clusterKey{provider, cluster})
	if err != nil {
		return nil
	}
	return conn.catalog(ctx, fresh)
}

func (c *clusterConnection) catalog(ctx context.Context, fresh bool) *apiresources.Catalog {
	if last := c.catalogs.last.Load(); !fresh && last != nil && time.Since(last.at) < catalogAge {
		return last.Catalog
	}
	select {
	case <-c.catalogs.reading.DoChan("", func() (any, error) {
		// All callers share this read, so it must not end with the context of one of them.
		catalog, err := c.readCatalog(c.lifetime)
		c.catalogs.last.Store(&datedCatalog{catalog, time.Now()})
		return nil, err
	}):
		return c.catalogs.last.Load().Catalog
	case <-ctx.Done():
		return nil
	}
}

func (c *clusterConnection) readCatalog(ctx context.Context) (*apiresources.Catalog, error) {
	var responses [][]byte
	for _, path := range []string{"/api", "/apis"} {
		response, err := c.core.Read(ctx, path, apiresources.Accept)
		if err != nil {
			return nil, err
		}
		responses = append(responses, response)
	}
	var names []string
	err := listAll(clusterRoles.Resource, "!"+certificate.LabelCloud, func(o metav1.ListOptions) (string, error) {
		list, err := c.metadata.Resource(clusterRoles).List(ctx, o)
		if err != nil {
			return "", err
		}
		for i := range list.Items {
			names = append(names, list.Items[i].Name)
		}
		return list.Continue, nil
	})
	if err != nil {
		return nil, err
	}
	return apiresources.Parse(names, responses...)
}

// remarks returns notes for the operator about the parts of a cloud's plan that were applied but
// have no effect in the cluster.
func (w *clusterWorker) remarks(
	ctx context.Context, c *clusterConnection, view *fsm.View, row *fsmpb.Certificate, n *core.Namespace,
) []string {
	list := slices.Concat(w.teamFullRemarks(row), w.labelRemarks(view, cloudOf(view, row), n),
		c.mismatches(ctx, view, row))
	return list[:min(len(list), maxRemarks)]
}

// mismatches returns a note for each permission, quota and ClusterRole in a cloud's plan that
// matches nothing in the cluster.
func (c *clusterConnection) mismatches(ctx context.Context, view *fsm.View, row *fsmpb.Certificate) []string {
	catalog := c.catalog(ctx, false)
	if catalog == nil {
		return slices.DeleteFunc(slices.Clone(row.GetRemarks()), func(r string) bool {
			return isNamespaceRemark(r) || isTeamFullRemark(r)
		})
	}
	var list []string
	add := func(what string, found []apiresources.Mismatch) {
		for _, m := range found {
			list = append(list, truncateDetail(what+m.Text))
		}
	}
	cloud := cloudOf(view, row)
	for _, p := range cloud.GetPlan().GetPermissions() {
		add("permission "+p.GetMetadata().GetName()+": ",
			catalog.Rule(ruleOf(p).APIGroups, p.GetResources(), p.GetNamespace() != ""))
	}
	for _, q := range cloud.GetPlan().GetQuotas() {
		add("quota "+q.GetMetadata().GetName()+": ", catalog.Quota(q.GetHard()))
	}
	for _, r := range fsm.PlannedSettings(cloud).GetClusterRoles() {
		add("", catalog.ClusterRole(r.GetName()))
	}
	return list
}
