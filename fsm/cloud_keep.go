package fsm

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// maxKeptNamespaces is the length at which a Kubernetes cluster's list of kept namespaces is
// shortened.
const maxKeptNamespaces = 1024

// keepNamespace protects a cloud's namespace from deletion in every Kubernetes cluster that the
// cloud is leaving. The fact is stored with the Kubernetes cluster, because the cloud can be
// deleted before the leader has reached that cluster.
func (w cloudTxn) keepNamespace(c *fsmpb.LogicalCloud) {
	for _, row := range w.certificateRowsOf(c) {
		if !row.GetRemoving() || row.GetRemoved() {
			continue
		}
		next := proto.CloneOf(w.object(kindCluster, row.GetProvider(), row.GetCluster()))
		cluster := next.GetCluster()
		if len(cluster.GetKeptNamespaces()) >= maxKeptNamespaces {
			w.forgetUnusedKeptNamespaces(cluster)
		}
		if cluster.GetKeptNamespaces() == nil {
			cluster.KeptNamespaces = make(map[string]uint64)
		}
		cluster.KeptNamespaces[c.GetNamespace()] = w.meta.GetGeneration()
		w.putObject(next)
		w.record(auditaction.CloudKeepNamespace, certificatePath(row), c.GetNamespace())
	}
}

// orderDeletion lets the unfinished removals of a cloud delete its namespace with the volume
// claims. The order is stored in the rows, so that it ends with its removal, and cannot reach the
// data of a later cloud.
func (w cloudTxn) orderDeletion(c *fsmpb.LogicalCloud) {
	for _, row := range w.certificateRowsOf(c) {
		if row.GetRemoving() && !row.GetRemoved() && !row.GetDeleteNamespace() {
			w.setDeletionOrder(row, true)
			w.record(auditaction.CloudDeleteNamespace, certificatePath(row), c.GetNamespace())
		}
	}
}

// dropDeletionOrders withdraws what [cloudTxn.orderDeletion] has ordered.
func (w cloudTxn) dropDeletionOrders(c *fsmpb.LogicalCloud) {
	for _, row := range w.certificateRowsOf(c) {
		if row.GetDeleteNamespace() {
			w.setDeletionOrder(row, false)
		}
	}
}

func (w cloudTxn) setDeletionOrder(row *fsmpb.Certificate, ordered bool) {
	row = proto.CloneOf(row)
	row.DeleteNamespace = ordered
	mustInsert(w.txn, tableCertificates, row)
}

// MayDeleteVolumes reports whether an operator has ordered that a cloud's removal from the row's
// Kubernetes cluster deletes the namespace even if that has volume claims. [IsKept] takes
// precedence.
func MayDeleteVolumes(c *fsmpb.LogicalCloud, row *fsmpb.Certificate) bool {
	return c.GetDeleteNamespace() || row.GetDeleteNamespace()
}

// forgetUnusedKeptNamespaces drops the names that no cloud uses. [View.MayHaveKept] protects these
// namespaces from then on.
func (w cloudTxn) forgetUnusedKeptNamespaces(k *fsmpb.KubernetesCluster) {
	used := make(map[string]bool)
	name := k.GetMetadata().GetName()
	for row := range certificatesInCluster(w.txn, indexCertificatesByCluster, k.GetProvider(), name) {
		if !row.GetRemoved() {
			used[w.cloud(row.GetProject(), row.GetCloud()).GetCloud().GetNamespace()] = true
		}
	}
	maps.DeleteFunc(k.KeptNamespaces, func(name string, _ uint64) bool { return !used[name] })
	k.KeptUnknownUpTo = w.meta.GetGeneration()
}

// IsKept reports whether a namespace that was created in this generation must never be deleted.
func IsKept(k *fsmpb.KubernetesCluster, namespace string, generation uint64) bool {
	keptAt, listed := k.GetKeptNamespaces()[namespace]
	return listed && generation <= keptAt
}

// MayHaveKept reports whether the state may have forgotten that a namespace of this generation must
// be kept. That is possible if the namespace is older than the registration of its Kubernetes
// cluster, or older than the last restore. Only the removal of a cloud may delete such a namespace.
func (v *View) MayHaveKept(k *fsmpb.KubernetesCluster, generation uint64) bool {
	return generation <= k.GetKeptUnknownUpTo() || generation < v.Meta().GetRestore().GetNextGeneration()
}

// IsAfterBackup reports whether a generation belongs to a history that this state does not have,
// such as the changes made after a backup that was later restored.
func (v *View) IsAfterBackup(generation uint64) bool {
	restore := v.Meta().GetRestore()
	skipped := generation >= restore.GetFirstGeneration() && generation < restore.GetNextGeneration()
	return skipped || generation > v.Meta().GetGeneration()
}
