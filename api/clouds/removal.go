package clouds

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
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
