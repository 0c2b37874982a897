package clouds

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
)

const (
	keepNamespaceParam   = "keepNamespace"
	deleteNamespaceParam = "deleteNamespace"
)

// removalOptions reads what a request says about the namespace in the clusters that a cloud leaves.
func removalOptions(c *httpserver.Call) (o controller.RemovalOptions, err error) {
	o.Keep, err = c.Flag(keepNamespaceParam)
	if err == nil {
		o.Delete, err = c.Flag(deleteNamespaceParam)
	}
	if err == nil && o.Keep && o.Delete {
		err = problem.BadField(deleteNamespaceParam, "contradicts keepNamespace: give only one of them")
	}
	return o, err
}

// allMembersKeepVolumes reports whether every member that can become the leader keeps a namespace
// with volume claims, and knows the order to delete one.
func allMembersKeepVolumes(v *fsm.View) bool { return v.Meta().GetFeatureLevel() >= fsm.DefaultsLevel }

// olderLeaderMayDeleteVolumes reports whether an action must ask to keep the namespace, because a
// member of an older version could finish the removal, and would not look for volume claims.
func (s *Service) olderLeaderMayDeleteVolumes(c *httpserver.Call, action fsmpb.ActOnCloud_Action) bool {
	view := c.Node().View()
	live, ok := s.clusters.(liveClusters)
	if !ok || allMembersKeepVolumes(view) {
		return false
	}
	ctx, cancel := context.WithTimeout(c.Context(), previewTimeout)
	defer cancel()
	var found atomic.Bool
	var readers sync.WaitGroup
	for row := range view.Certificates(c.Param(projectParam), c.Param(cloudParam)) {
		if !removes(view, action, row) {
			continue
		}
		readers.Go(func() {
			if live.NamespaceFate(ctx, view, row, controller.RemovalOptions{}).MayHaveVolumes {
				found.Store(true)
			}
		})
	}
	readers.Wait()
	return found.Load()
}

// removes reports whether an action begins or repeats a cloud's removal from the row's cluster.
func removes(v *fsm.View, action fsmpb.ActOnCloud_Action, row *fsmpb.Certificate) bool {
	if row.GetRemoved() || row.GetUserOnly() {
		return false
	}
	r := v.ClusterReference(row.GetProject(), row.GetCloud(), row.GetReference())
	leaves := !row.GetRemoving() && (r.GetProvider() != row.GetProvider() || r.GetCluster() != row.GetCluster())
	return action == fsmpb.ActOnCloud_ACTION_TERMINATE || (action == fsmpb.ActOnCloud_ACTION_UPDATE && leaves)
}
