package clouds

import (
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	controller "github.com/keysteward/keysteward/node/clouds"
)

// terminationWait is how long a request to delete a logical cloud waits until the cloud's objects
// are deleted from its Kubernetes clusters. It is longer than Kubernetes usually takes to delete a
// namespace with pods, and shorter than the usual proxy timeout of one minute.
const terminationWait = 45 * time.Second

// awaitTermination delays a deletion while the cloud in the path is being removed from healthy
// clusters. This is needed because `emcoctl delete` sends the deletion right after the termination.
func awaitTermination(c *httpserver.Call) error {
	if strings.HasPrefix(c.Request().UserAgent(), "keysteward") {
		// Keysteward's own clients must not be delayed. Their released versions time out after 10
		// seconds and would report an unknown outcome.
		return nil
	}
	slot := c.HoldSlot()
	defer slot.Leave()
	for deadline := time.Now().Add(terminationWait); time.Now().Before(deadline); {
		view := c.Node().View()
		if !terminatesSoon(view, c.Param(projectParam), c.Param(cloudParam)) {
			break
		}
		changed, err := slot.Hold(c.Context(), view.WatchClouds(), time.Until(deadline))
		if err == nil {
			err = c.AdmitAgain()
		}
		if err != nil || !changed {
			return err
		}
	}
	return nil
}

// terminatesSoon reports whether the cloud is terminating, and no unhealthy cluster or other
// problem holds the termination up.
func terminatesSoon(v *fsm.View, project, cloud string) bool {
	for row := range v.Certificates(project, cloud) {
		health := v.KubernetesCluster(row.GetProvider(), row.GetCluster()).GetHealth()
		waits := row.GetCode() != "" && row.GetCode() != controller.CodeNamespaceTerminating
		if !row.GetRemoved() && (waits || health == nil || health.GetCode() != "") {
			return false
		}
	}
	return cloudState(v.Cloud(project, cloud)) == wire.CloudStateTerminating
}
