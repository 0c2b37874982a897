package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// identifyCluster records the UID of a registered Kubernetes cluster. It cannot change while
// logical clouds are applied to it. Its value is nil.
func (w *entryTxn) identifyCluster(c *fsmpb.IdentifyCluster) Result {
	o := w.object(kindCluster, c.GetProvider(), c.GetCluster())
	switch was := o.GetCluster().GetUid(); {
	case o == nil:
		return Result{Refusal: refuseClusterUnknown(c.GetProvider(), c.GetCluster())}
	case c.GetUid() == "" || len(c.GetUid()) > maxName:
		return Result{Refusal: refuseUIDInvalid(len(c.GetUid()))}
	case was == c.GetUid():
		return Result{}
	case was != "" && w.hasClouds(c.GetProvider(), c.GetCluster()):
		return Result{Refusal: refuseClusterDiffers(objectText(o), was, c.GetUid())}
	}
	next := proto.CloneOf(o)
	next.GetCluster().Uid = c.GetUid()
	w.putObject(next)
	w.record("cluster.identify", objectPath(o), c.GetUid())
	return Result{}
}

// hasClouds reports whether a Kubernetes cluster has, or may have, objects of a logical cloud.
func (w *entryTxn) hasClouds(provider, cluster string) bool {
	for row := range certificatesOn(w.txn, indexOn, provider, cluster) {
		if !row.GetRemoved() {
			return true
		}
	}
	return false
}

// sameKubernetes lists the registrations of the same Kubernetes cluster, this one first.
func (w *entryTxn) sameKubernetes(provider, cluster string) []*fsmpb.KubernetesCluster {
	mine := w.object(kindCluster, provider, cluster).GetCluster()
	list := []*fsmpb.KubernetesCluster{mine}
	for o := range objectsUnder(w.txn, kindCluster) {
		if k := o.GetCluster(); k != mine && mine.GetUid() != "" && k.GetUid() == mine.GetUid() {
			list = append(list, k)
		}
	}
	return list
}
