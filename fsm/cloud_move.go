package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// MovedClouds is the result of an IdentifyCluster command that moved logical clouds. It names them
// as PROJECT/CLOUD.
type MovedClouds []string

// moveClouds records that the registration o now points to another Kubernetes cluster. The
// registration's clouds are applied there from scratch. They keep their plans and keys, so pending
// edits stay pending, and their other Kubernetes clusters are not affected.
func (w cloudTxn) moveClouds(o *fsmpb.Object, c *fsmpb.IdentifyCluster) Result {
	rows := collectRows(certificatesInCluster(w.txn, indexCertificatesByCluster, c.GetProvider(), c.GetCluster()))
	rows = slices.DeleteFunc(rows, (*fsmpb.Certificate).GetRemoving)
	if refusal := w.checkNamespacesIn(c.GetUid(), rows); refusal != nil {
		return Result{Refusal: refusal}
	}
	next := proto.CloneOf(o)
	cluster := next.GetCluster()
	cluster.Uid = c.GetUid()
	cluster.UserCredential = c.GetUserCredential()
	cluster.Health = nil
	cluster.KeptUnknownUpTo = w.meta.GetGeneration()
	w.putObject(next)
	w.record(auditaction.ClusterMove, objectPath(o), o.GetCluster().GetUid()+" to "+c.GetUid())
	for _, old := range rows {
		row := proto.CloneOf(old)
		forgetCertificate(row, certificateWanted)
		row.Applied = 0
		row.AccountRevision = 0
		row.Remarks = nil
		mustInsert(w.txn, tableCertificates, row)
	}
	var moved MovedClouds
	for _, row := range slices.DeleteFunc(rows, (*fsmpb.Certificate).GetUserOnly) {
		object, cloud := copyCloud(w.cloud(row.GetProject(), row.GetCloud()))
		w.planRows(cloud, row.GetReference(), row, false)
		w.setCloudState(cloud, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
		w.appendAction(cloud, "move")
		w.putObject(object)
		w.updateCloudState(row.GetProject(), row.GetCloud())
		moved = append(moved, objectPath(object))
	}
	return Result{Value: slices.Compact(moved)}
}

// checkNamespacesIn runs checkNamespace for the clouds of the rows, if the Kubernetes cluster with
// the UID is already registered.
func (w cloudTxn) checkNamespacesIn(uid string, rows []*fsmpb.Certificate) *Refusal {
	for o := range objectsUnder(w.txn, kindCluster) {
		k := o.GetCluster()
		if k.GetUid() != uid {
			continue
		}
		at := &fsmpb.ClusterReference{Provider: k.GetProvider(), Cluster: k.GetMetadata().GetName()}
		for _, row := range rows {
			if refusal := w.checkNamespace(w.cloud(row.GetProject(), row.GetCloud()).GetCloud(), at); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}
