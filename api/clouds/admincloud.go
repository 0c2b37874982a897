package clouds

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// readAdminCloud reads the spec of an admin cloud, which EMCO (the orchestrator whose API this
// package implements) calls level 0. Such a cloud is only a list of the clusters that a project
// uses. As in EMCO, the namespace, the user and the labels are ignored.
func readAdminCloud(spec *jsonbody.Object, k *fsmpb.LogicalCloud) error {
	k.Admin = true
	spec.Text("namespace")
	spec.Object("user")
	spec.Object("labels")
	return spec.Finish(true)
}

func adminCloudOf(k *fsmpb.LogicalCloud) wire.LogicalCloud {
	w := wire.LogicalCloud{Metadata: metadataOf(k.GetMetadata()), Spec: wire.LogicalCloudSpec{Level: "0"}}
	if k.GetGeneration() != 0 {
		// EMCO reports the namespace of the registered kubeconfig here.
		w.Spec.Namespace = "default"
	}
	return w
}

// refuseAdminClouds wraps a handler so that it refuses admin clouds (EMCO's level 0), because they
// have no credentials.
func refuseAdminClouds(handle handler) handler {
	return func(c *httpserver.Call) (httpserver.Answer, error) {
		k, err := findCloudIf(c, (*fsmpb.LogicalCloud).GetAdmin)
		switch {
		case err != nil:
			return httpserver.Answer{}, err
		case k == nil:
			return handle(c)
		}
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"logical cloud %s/%s has level 0, so it has no user and no kubeconfig: use a cloud of level 1",
			k.GetProject(), metadataName(k))
	}
}
