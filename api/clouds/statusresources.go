package clouds

import (
	"cmp"
	"slices"

	certificates "k8s.io/api/certificates/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	controller "github.com/keysteward/keysteward/node/clouds"
)

// objectState is the state of an object in a cluster, expressed as the two values that EMCO
// reports: the deployed status and the ready status.
type objectState struct{ deployed, ready string }

var (
	objectApplied  = objectState{"Applied", "Ready"}
	objectPending  = objectState{"Pending", "NotReady"}
	objectRetrying = objectState{"Retrying", "NotReady"}
	objectFailed   = objectState{"Failed", "NotReady"}
	objectDeleted  = objectState{"Deleted", "NotPresent"}
)

// addResources lists and counts the objects in each cluster.
func (q statusQuery) addResources(v *fsm.View, w *wire.LogicalCloudStatus) {
	counts := make(map[string]int)
	for i, c := range w.Clusters {
		list := slices.DeleteFunc(q.resourcesIn(v, v.Certificate(w.Project, w.Cloud, c.Reference), c),
			func(r wire.CloudResource) bool { return excludes(q.resources, r.Name) })
		for _, r := range list {
			counts[cmp.Or(r.DeployedStatus, r.ReadyStatus)]++
		}
		w.Clusters[i].Resources = &list
		w.Clusters[i].Connectivity = connectivity(v.KubernetesCluster(c.ClusterProvider, c.Cluster))
	}
	if q.deployed {
		w.DeployedCounts = counts
	} else {
		w.ReadyStatus = readyStatus(w)
		w.ReadyCounts = counts
	}
}

// readyStatus summarizes the readiness of a cloud. It ignores the clusters that the cloud is
// leaving or has left, and the clusters that will not be used before the cloud's next update.
func readyStatus(w *wire.LogicalCloudStatus) string {
	waits := func(c wire.CloudClusterStatus) bool {
		isRemoval := c.Step == wire.CloudStepRemove || c.Step == wire.CloudStepRemoved
		return !c.Ready && c.Step != wire.CloudStepUpdate && !isRemoval
	}
	switch {
	case w.State == wire.CloudStateTerminated:
		return objectDeleted.ready
	case w.State == wire.CloudStateTerminating, w.State == wire.CloudStateTerminateFailed,
		slices.ContainsFunc(w.Clusters, waits):
		return objectPending.ready
	}
	return objectApplied.ready
}

// resourcesIn returns the cloud's objects in one cluster, and the CSRs of its users. row is the
// record of the cloud's progress in that cluster, or nil if there is no record yet.
func (q statusQuery) resourcesIn(v *fsm.View, row *fsmpb.Certificate, c wire.CloudClusterStatus) []wire.CloudResource {
	list := []wire.CloudResource{}
	add := func(kind schema.GroupVersionKind, name string, p objectState) {
		r := wire.CloudResource{
			GVK:         wire.GroupVersionKind{Group: kind.Group, Version: kind.Version, Kind: kind.Kind},
			Name:        name,
			ReadyStatus: p.ready,
		}
		if q.deployed {
			r.ReadyStatus = ""
			r.DeployedStatus = p.deployed
		}
		list = append(list, r)
	}
	if row == nil {
		return list
	}
	for _, o := range controller.PlannedObjects(v, row) {
		add(o.Kind, o.Name, objectStateOf(row))
	}
	if c.Users == nil {
		return list
	}
	for _, u := range *c.Users {
		if u.Certificate.RequestName != "" {
			add(certificates.SchemeGroupVersion.WithKind("CertificateSigningRequest"),
				u.Certificate.RequestName, csrState(u))
		}
	}
	return list
}

// objectStateOf returns the state of a cloud's objects in one cluster. All objects share one state,
// because the leader does not report them individually.
func objectStateOf(row *fsmpb.Certificate) objectState {
	switch {
	case row.GetRemoved():
		return objectDeleted
	case !row.GetRemoving() && row.GetApplied() >= row.GetWanted():
		return objectApplied
	case row.GetCode() != "":
		return objectRetrying
	}
	return objectPending
}

func csrState(u wire.CloudUserStatus) objectState {
	switch {
	case u.Ready:
		return objectApplied
	case u.Step == wire.CloudStepDenied, u.Step == wire.CloudStepFailed:
		return objectFailed
	case u.Reason.Code != "":
		return objectRetrying
	}
	return objectPending
}

func connectivity(k *fsmpb.KubernetesCluster) string {
	switch {
	case k.GetHealth() == nil:
		return "Unknown"
	case isUnhealthy(k):
		return "Retrying"
	}
	return "Available"
}
