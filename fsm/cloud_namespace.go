package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A cloud may always use a namespace that Keysteward created for the cloud's project. Only the
// leader can see that, in Kubernetes. For any other namespace the cloud needs a grant, which holds
// for one Kubernetes cluster. A grant comes only from a caller who may choose any namespace: that
// caller names both the namespace and the cluster, or adopts the namespace there.
//
// A cloud from below [DefaultsLevel] has no list of grants, and may use any namespace. When a
// limited caller first adds a cluster to it or acts on it, it gets grants for the clusters that it
// is applied to.

// HasNamespaceGrant reports whether a cloud may use its namespace in a Kubernetes cluster, whoever
// created that namespace.
func HasNamespaceGrant(c *fsmpb.LogicalCloud, provider, cluster string) bool {
	grants := c.GetNamespaceGrants()
	return grants == nil || slices.Contains(grants.GetClusters(), provider+"/"+cluster)
}

// NamespacePath names a cloud's namespace in a Kubernetes cluster, as an adoption does.
func NamespacePath(provider, cluster, namespace string) string {
	return provider + "/" + cluster + "/" + namespace
}

func locationPath(at clusterLocation) string { return at.GetProvider() + "/" + at.GetCluster() }

// grantsOfNewCloud returns the grants with which a cloud is created.
func grantsOfNewCloud(choice fsmpb.NamespaceChoice) *fsmpb.NamespaceGrants {
	if choice == fsmpb.NamespaceChoice_NAMESPACE_CHOICE_UNSPECIFIED {
		return nil
	}
	return &fsmpb.NamespaceGrants{ChosenFreely: choice == fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE}
}

// grantsAfterReplacement returns the grants that a cloud keeps when its settings are replaced. An
// adoption does not extend to another namespace.
func grantsAfterReplacement(c, was *fsmpb.LogicalCloud) *fsmpb.NamespaceGrants {
	grants := was.GetNamespaceGrants()
	if grants != nil && !grants.GetChosenFreely() && c.GetNamespace() != was.GetNamespace() {
		return &fsmpb.NamespaceGrants{}
	}
	return grants
}

// grantsFor returns a cloud's grants as they apply to a command with this choice.
func (w cloudTxn) grantsFor(c *fsmpb.LogicalCloud, choice fsmpb.NamespaceChoice) *fsmpb.NamespaceGrants {
	if c.GetNamespaceGrants() == nil && choice == fsmpb.NamespaceChoice_NAMESPACE_CHOICE_LIMITED {
		return &fsmpb.NamespaceGrants{Clusters: w.appliedClusters(c)}
	}
	return c.GetNamespaceGrants()
}

// appliedClusters returns the Kubernetes clusters that a cloud is applied to, or is being applied
// to.
func (w cloudTxn) appliedClusters(c *fsmpb.LogicalCloud) (list []string) {
	for _, row := range w.certificateRowsOf(c) {
		if !row.GetRemoving() {
			list = append(list, locationPath(row))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// decideGrant runs before an object is stored. If the object is a reference that brings a cloud to
// a further Kubernetes cluster, it decides whether the cloud has a grant there. A cluster that the
// cloud already has keeps its decision, so that applying a file again adopts nothing.
func (w cloudTxn) decideGrant(o *fsmpb.Object, choice fsmpb.NamespaceChoice) {
	r := o.GetReference()
	if r == nil {
		return
	}
	next, c := copyCloud(w.cloud(r.GetProject(), r.GetCloud()))
	grants := proto.CloneOf(w.grantsFor(c, choice))
	present := w.appliedClusters(c)
	for other := range objectsUnder(w.txn, kindReference, r.GetProject(), r.GetCloud()) {
		present = append(present, locationPath(other.GetReference()))
	}
	if grants == nil || slices.Contains(present, locationPath(r)) {
		return
	}
	grants.Clusters = slices.DeleteFunc(grants.Clusters, func(at string) bool { return !slices.Contains(present, at) })
	if grants.GetChosenFreely() && choice == fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE {
		grants.Clusters = append(grants.Clusters, locationPath(r))
	}
	c.NamespaceGrants = grants
	w.putObject(next)
}

// adoptNamespaces gives a cloud the grants that an action names. An entry has no effect unless the
// cloud has that very namespace in that cluster, because a limited caller may have replaced the
// cloud since the operator read it.
func (w cloudTxn) adoptNamespaces(c *fsmpb.LogicalCloud, a *fsmpb.ActOnCloud) {
	if a.GetNamespaceChoice() != fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE {
		return
	}
	for _, row := range w.certificateRowsOf(c) {
		path := NamespacePath(row.GetProvider(), row.GetCluster(), c.GetNamespace())
		isNamed := !row.GetRemoving() && slices.Contains(a.GetAdoptNamespaces(), path)
		if !isNamed || HasNamespaceGrant(c, row.GetProvider(), row.GetCluster()) {
			continue
		}
		c.NamespaceGrants = proto.CloneOf(c.GetNamespaceGrants())
		c.NamespaceGrants.Clusters = append(c.NamespaceGrants.Clusters, locationPath(row))
		w.record(auditaction.CloudAdoptNamespace, certificatePath(row), path)
	}
}

// commonGrants returns the grants of a restored cloud: those that the discarded state (was) has
// too.
func commonGrants(c, was *fsmpb.LogicalCloud) *fsmpb.NamespaceGrants {
	saved := c.GetNamespaceGrants()
	later := was.GetNamespaceGrants()
	switch {
	case was == nil && saved != nil && !saved.GetChosenFreely():
		// The deletion of the cloud has ended its adoptions.
		return &fsmpb.NamespaceGrants{}
	case later == nil:
		return saved
	case c.GetNamespace() != was.GetNamespace():
		return &fsmpb.NamespaceGrants{}
	case saved == nil:
		return proto.CloneOf(later)
	}
	isRevoked := func(at string) bool { return !slices.Contains(later.GetClusters(), at) }
	return &fsmpb.NamespaceGrants{
		ChosenFreely: saved.GetChosenFreely() && later.GetChosenFreely(),
		Clusters:     slices.DeleteFunc(slices.Clone(saved.GetClusters()), isRevoked),
	}
}
