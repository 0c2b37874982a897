package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// deleteObject deletes an object that nothing else uses, and everything below a cloud or a
// Kubernetes cluster. Its value is nil.
func (w *entryTxn) deleteObject(c *fsmpb.DeleteObject) Result {
	kind, names := objectNames(c.GetObject())
	if kind == 0 || kind == kindUserKey {
		return Result{Refusal: refuseObjectKindMissing()}
	}
	o := w.object(kind, names...)
	if o == nil {
		return Result{Refusal: refuseObjectUnknown(objectText(c.GetObject()))}
	}
	if no := w.checkDelete(o); no != nil {
		return Result{Refusal: no}
	}
	if kind == kindCloud {
		w.dropParts(names[0], names[1])
	}
	if kind == kindCluster {
		w.dropBelow(clusterKinds, names...)
		w.dropLeaving(names[0], names[1])
	}
	w.dropObject(o)
	w.recordObject(o, "delete")
	return Result{}
}

// dropParts deletes everything below a cloud.
func (w *entryTxn) dropParts(project, cloud string) {
	w.dropBelow(cloudKinds, project, cloud)
	for _, c := range gather(certificatesOf(w.txn, project, cloud)) {
		mustDelete(w.txn, tableCertificates, c)
	}
}

func (w *entryTxn) dropBelow(kinds []byte, parent ...string) {
	for _, kind := range kinds {
		for _, o := range gather(objectsUnder(w.txn, kind, parent...)) {
			w.dropObject(o)
		}
	}
}

// dropLeaving gives up removing clouds from a lost cluster.
func (w *entryTxn) dropLeaving(provider, cluster string) {
	for _, row := range gather(certificatesOn(w.txn, indexOpen, provider, cluster)) {
		mustDelete(w.txn, tableCertificates, row)
		w.updateCloudState(row.GetProject(), row.GetCloud())
	}
}

func (w *entryTxn) checkDelete(o *fsmpb.Object) *Refusal {
	switch k := o.GetKind().(type) {
	case *fsmpb.Object_Project:
		return w.empty(o, kindCloud, k.Project.GetMetadata().GetName())
	case *fsmpb.Object_Provider:
		return w.empty(o, kindCluster, k.Provider.GetMetadata().GetName())
	case *fsmpb.Object_Cluster:
		provider, name := k.Cluster.GetProvider(), k.Cluster.GetMetadata().GetName()
		for r := range rows[*fsmpb.Object](w.txn, tableObjects, indexUses, path(provider, name)...) {
			return refuseObjectInUse(objectText(o), objectText(r))
		}
		for c := range certificatesOn(w.txn, indexOn, provider, name) {
			if lost := k.Cluster.GetHealth().GetCode() != "" && w.isLeaving(c); !c.GetRemoved() && !lost {
				return refuseClusterHasWork(c.GetProject(), c.GetCloud(), objectText(o))
			}
		}
	case *fsmpb.Object_Cloud:
		switch c := k.Cloud; c.GetState() {
		case fsmpb.CloudState_CLOUD_STATE_TERMINATING:
			return refuseCloudTerminating(objectText(o), stateText(c))
		case fsmpb.CloudState_CLOUD_STATE_CREATED, fsmpb.CloudState_CLOUD_STATE_TERMINATED, fsmpb.CloudState_CLOUD_STATE_TERMINATE_FAILED:
		default:
			return refuseCloudNotTerminated(objectText(o), stateText(c))
		}
	case *fsmpb.Object_Reference:
		return w.checkNotLive(k.Reference.GetProject(), k.Reference.GetCloud(), "deleted")
	}
	return nil
}

func (w *entryTxn) empty(o *fsmpb.Object, kind byte, name string) *Refusal {
	for child := range objectsUnder(w.txn, kind, name) {
		return refuseObjectNotEmpty(objectText(o), objectText(child))
	}
	return nil
}
