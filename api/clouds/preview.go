package clouds

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
)

// previewTimeout is short, because `clouds terminate` shows the preview before it withdraws access.
const previewTimeout = 3 * time.Second

// previewTermination answers with what a termination would delete.
func (s *Service) previewTermination(c *httpserver.Call) (httpserver.Answer, error) {
	names, err := pathNames(c, cloudParams...)
	if err != nil {
		return httpserver.Answer{}, err
	}
	removal, err := removalOptions(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	live, err := s.liveClusters()
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	k := view.Cloud(names[0], names[1])
	if k == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound,
			"logical cloud %s/%s does not exist", names[0], names[1])
	}
	return httpserver.OK(terminationPreview(c.Context(), live, view, k, removal)), nil
}

func terminationPreview(
	ctx context.Context, live liveClusters, v *fsm.View, k *fsmpb.LogicalCloud, o controller.RemovalOptions,
) wire.TerminationPreview {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	w := wire.TerminationPreview{
		Project:   k.GetProject(),
		Cloud:     metadataName(k),
		Namespace: k.GetNamespace(),
		Users:     []string{},
	}
	if fsm.IsUp(k) && !k.GetAdmin() {
		for _, u := range fsm.PlannedSettings(k).GetUsers() {
			w.Users = append(w.Users, u.GetName())
		}
	}
	rows := slices.Collect(v.Certificates(w.Project, w.Cloud))
	rows = slices.DeleteFunc(rows, (*fsmpb.Certificate).GetRemoved)
	w.Clusters = make([]wire.ClusterTermination, len(rows))
	var readers sync.WaitGroup
	for i, row := range rows {
		readers.Go(func() { w.Clusters[i] = clusterTermination(v, row, live.NamespaceFate(ctx, v, row, o)) })
	}
	readers.Wait()
	return w
}

func clusterTermination(v *fsm.View, row *fsmpb.Certificate, fate controller.NamespaceFate) wire.ClusterTermination {
	w := wire.ClusterTermination{
		Reference:        row.GetReference(),
		ClusterProvider:  row.GetProvider(),
		Cluster:          row.GetCluster(),
		Objects:          []string{},
		DeletesNamespace: fate.Deleted,
		Reason:           fate.Reason,
		VolumeClaims:     fate.VolumeClaims,
	}
	for _, o := range controller.PlannedObjects(v, row) {
		if o.Kind.Kind != "Namespace" {
			w.Objects = append(w.Objects, o.Kind.Kind+"/"+o.Name)
		}
	}
	return w
}
