package fsm

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// After a restore, a cloud grants only what both the backup and the discarded state grant, and
// deletes no namespace, until an operator applies the cloud again.
//
// Only the cloud's plan is narrowed, which is its configuration as of the last instantiate or
// update. The cloud's objects keep the backup's values, so an update brings back the backup's
// version, and what is withheld shows as pending changes. A cloud whose narrowed plan grants
// nothing is terminated, and keeps its namespace.

// These entries of [fsmpb.DisputedCloud] do not name a part of a plan.
const (
	// WithheldAll means that the discarded state granted none of what the backup grants.
	WithheldAll = "everything"
	// WithheldDeletion is a prefix. It is followed by the namespace that the backup was about to
	// delete.
	WithheldDeletion = "deletion of namespace "
)

// settlingActions are the actions with which an operator decides what a cloud should be. They end
// the cloud's dispute, except for a termination while [WithholdsParts] is true.
var settlingActions = []fsmpb.ActOnCloud_Action{
	fsmpb.ActOnCloud_ACTION_INSTANTIATE, fsmpb.ActOnCloud_ACTION_UPDATE, fsmpb.ActOnCloud_ACTION_TERMINATE,
}

// WithholdsParts reports whether a cloud's dispute is about some of the backup's rights or settings,
// and not only about whether the cloud or its namespace exists.
func WithholdsParts(c *fsmpb.LogicalCloud) bool {
	withheld := c.GetDisputed().GetWithheld()
	isPart := func(entry string) bool { return !strings.HasPrefix(entry, WithheldDeletion) }
	return slices.ContainsFunc(withheld, isPart) && !slices.Contains(withheld, WithheldAll)
}

// KeepsNamespace reports whether the termination of a cloud would keep its namespace without being
// asked to.
func KeepsNamespace(c *fsmpb.LogicalCloud) bool {
	return c.GetKeepNamespace() || c.GetDisputed() != nil
}

// narrowClouds compares each cloud with the discarded state, if that state belongs to the same
// cluster as the backup. The argument later is false if the discarded state is known not to
// continue the backup.
func (w restoreTxn) narrowClouds(old *entryTxn, order ageComparison, later bool) {
	if old.meta.GetClusterId() != w.meta.GetClusterId() {
		old = nil
	} else {
		w.keepKeptNamespaces(old)
	}
	for _, o := range collectRows(objectsUnder(w.txn, kindCloud)) {
		// An admin cloud has neither users nor a namespace.
		if !o.GetCloud().GetAdmin() {
			topic := topicCloud + objectPath(o)
			w.narrowCloud(o, old, order.of(topic, topicClusters), later || order.onlyDiscarded[topic])
		}
	}
}

// narrowCloud narrows one cloud. The argument old is nil if there is no state to compare with.
func (w restoreTxn) narrowCloud(o *fsmpb.Object, old *entryTxn, discardedAge relativeAge, later bool) {
	next, c := copyCloud(o)
	var was *fsmpb.LogicalCloud
	if old != nil {
		was = old.clouds().cloud(c.GetProject(), c.GetMetadata().GetName()).GetCloud()
	}
	c.DeleteNamespace = c.GetDeleteNamespace() && was.GetDeleteNamespace()
	w.clouds().dropDeletionOrders(c)
	c.KeepNamespace = c.GetKeepNamespace() || was.GetKeepNamespace()
	if discardedAge == ageOlder && w.meta.GetRestore().GetUncompared() {
		old = nil
	}
	if old != nil && discardedAge != ageOlder {
		c.NamespaceGrants = commonGrants(c, was)
	}
	deletesAlike, withheld := w.compareRemovals(c, old)
	switch {
	case !IsUp(c):
	case old == nil:
		withheld = append(withheld, suspendGroups(c)...)
	case discardedAge != ageOlder:
		withheld = slices.Concat(withheld, w.narrowGrants(c, was, old, later), was.GetDisputed().GetWithheld())
	}
	withheld = append(withheld, c.GetDisputed().GetWithheld()...)
	if len(withheld) > 0 {
		c.Disputed = &fsmpb.DisputedCloud{Withheld: slices.Compact(slices.Sorted(slices.Values(withheld)))}
	}
	w.clouds().putObject(next)
	w.clouds().updateCloudState(c.GetProject(), c.GetMetadata().GetName())
	if KeepsNamespace(c) || !deletesAlike {
		w.clouds().keepNamespace(c)
	}
}

// keepKeptNamespaces adds the namespaces that the discarded state had protected from deletion.
func (w restoreTxn) keepKeptNamespaces(old *entryTxn) {
	for _, o := range collectRows(objectsUnder(w.txn, kindCluster)) {
		next := proto.CloneOf(o)
		k := next.GetCluster()
		was := old.view().KubernetesCluster(k.GetProvider(), k.GetMetadata().GetName())
		k.KeptUnknownUpTo = max(k.GetKeptUnknownUpTo(), was.GetKeptUnknownUpTo())
		for name, generation := range was.GetKeptNamespaces() {
			if k.GetKeptNamespaces() == nil {
				k.KeptNamespaces = make(map[string]uint64)
			}
			k.KeptNamespaces[name] = max(k.GetKeptNamespaces()[name], generation)
		}
		w.clouds().putObject(next)
	}
}

// compareRemovals reports whether the discarded state was still working on every removal of the
// cloud that is unfinished in the backup. If a cloud of the discarded state may be using the
// namespace, the namespace's deletion is returned as withheld.
func (w restoreTxn) compareRemovals(c *fsmpb.LogicalCloud, old *entryTxn) (deletesAlike bool, withheld []string) {
	deletesAlike = true
	for _, row := range w.clouds().certificateRowsOf(c) {
		if !row.GetRemoving() || row.GetRemoved() {
			continue
		}
		removing, used := old.restores().useOfNamespace(c.GetNamespace(), row)
		deletesAlike = deletesAlike && removing && !used
		if used {
			withheld = []string{WithheldDeletion + c.GetNamespace()}
		}
	}
	return deletesAlike, withheld
}

// useOfNamespace reports whether any cloud is leaving a namespace in a Kubernetes cluster, and
// whether any cloud may be using that namespace. If the receiver has no state, the namespace counts
// as used.
func (w restoreTxn) useOfNamespace(namespace string, at clusterLocation) (removing, used bool) {
	if w.entryTxn == nil {
		return false, true
	}
	for row := range certificatesInCluster(w.txn, indexCertificatesByCluster, at.GetProvider(), at.GetCluster()) {
		if row.GetRemoved() {
			continue
		}
		cloud := w.clouds().cloud(row.GetProject(), row.GetCloud()).GetCloud()
		if cloud.GetNamespace() == namespace {
			removing = removing || row.GetRemoving()
			used = used || !row.GetRemoving()
		}
	}
	return removing, used
}

// suspendGroups takes all groups out of a plan. Like an identity, a group gives people access
// without any credential of this cluster.
func suspendGroups(c *fsmpb.LogicalCloud) (withheld []string) {
	for _, group := range PlannedSettings(c).GetGroups() {
		withheld = append(withheld, "group "+group)
	}
	if len(withheld) > 0 {
		c.Plan = proto.CloneOf(planWithSettings(c))
		c.Plan.Settings.Groups = nil
	}
	return withheld
}

// narrowGrants reduces a cloud that is up to what its version in the discarded state (was) also
// grants.
func (w restoreTxn) narrowGrants(c, was *fsmpb.LogicalCloud, old *entryTxn, later bool) []string {
	n := planIntersection{plan: proto.CloneOf(planWithSettings(c)), discardedMayBeLater: later}
	var left []*fsmpb.Certificate
	if IsUp(was) && was.GetNamespace() == c.GetNamespace() {
		n.narrowTo(planWithSettings(was))
		left = w.clustersLeft(c, old)
	} else {
		n.plan.References = nil
	}
	for _, row := range left {
		n.withhold("cluster " + row.GetProvider() + "/" + row.GetCluster())
		n.plan.References = slices.DeleteFunc(n.plan.GetReferences(), func(name string) bool {
			return name == row.GetReference()
		})
	}
	switch {
	case n.grantsNothing():
		w.clouds().terminate(c)
		w.clouds().appendAction(c, "restore")
		return []string{WithheldAll}
	case len(n.withheld) > 0:
		c.Plan = n.plan
		for _, row := range w.clouds().certificateRowsOf(c) {
			if !row.GetRemoving() && !slices.Contains(n.plan.GetReferences(), row.GetReference()) {
				w.clouds().removeRow(row)
			}
		}
	}
	return n.withheld
}

// clustersLeft returns a cloud's main rows for the Kubernetes clusters in which the discarded state
// did not have the cloud. A registration that was moved since the backup counts as another cluster.
func (w restoreTxn) clustersLeft(c *fsmpb.LogicalCloud, old *entryTxn) (left []*fsmpb.Certificate) {
	for row := range w.view().Certificates(c.GetProject(), c.GetMetadata().GetName()) {
		staysThere := func(was *fsmpb.Certificate) bool { return !was.GetRemoving() && sameLocation(was, row) }
		stays := slices.ContainsFunc(old.clouds().certificateRowsOf(c), staysThere)
		uid := w.view().KubernetesCluster(row.GetProvider(), row.GetCluster()).GetUid()
		laterUID := old.view().KubernetesCluster(row.GetProvider(), row.GetCluster()).GetUid()
		moved := uid != "" && laterUID != "" && uid != laterUID
		if !row.GetRemoving() && (!stays || moved) {
			left = append(left, row)
		}
	}
	return left
}
