package clouds

import (
	"context"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// route is how a worker reaches its cluster: directly, or through rsync, EMCO's resource
// synchronizer. Implementations must be comparable with ==.
type route interface {
	// run does the worker's tasks until ctx ends, and returns after all its goroutines have ended.
	run(ctx context.Context)
	// check fills in the report of [Controller.Check]. mover is nil, or the caller of
	// [Controller.MoveClouds].
	check(ctx context.Context, r *Report, mover *fsmpb.Caller) error
	// connection returns the connection to the API server, or the reason why there is none. Both
	// results are zero during the first attempt to connect.
	connection() (*clusterConnection, reason)
}

type (
	// directRoute connects to the API server with the registered kubeconfig.
	directRoute struct{ *clusterWorker }
	// rsyncRoute applies the objects through EMCO's rsync.
	rsyncRoute struct{ *clusterWorker }
)

// routeIn returns the route that the worker must use, according to the cluster's registration in
// view.
func (w *clusterWorker) routeIn(view *fsm.View) route {
	if rsyncOf(view, w.key) != nil {
		return rsyncRoute{w}
	}
	return directRoute{w}
}
