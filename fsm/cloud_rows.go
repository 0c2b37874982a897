package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// The certificate table tracks the rollout of a logical cloud's plan, which is the cloud's
// configuration as of the last instantiate or update. The plan names its Kubernetes clusters
// through cluster references.
//
// For each reference, the cloud has one main row. It tracks the cloud's objects in that Kubernetes
// cluster, and the certificate for the cloud's own key. Additional users have their own key and
// generation number, and each of them has one more row per reference.

const (
	certificateWanted    = fsmpb.CertificateState_CERTIFICATE_STATE_WANTED
	certificateNotNeeded = fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED
)

func (w cloudTxn) certificateRowsOf(c *fsmpb.LogicalCloud) []*fsmpb.Certificate {
	return collectRows(certificatesOf(w.txn, c.GetProject(), c.GetMetadata().GetName()))
}

func (w cloudTxn) referenceOf(c *fsmpb.LogicalCloud, name string) *fsmpb.ClusterReference {
	return w.object(kindReference, c.GetProject(), c.GetMetadata().GetName(), name).GetReference()
}

// dropRowsKeptForRemarks deletes the certificate rows for Kubernetes clusters from which the cloud
// has been removed. Such a row outlives the removal only so that its Remarks field can tell users
// which Kubernetes objects were left behind.
func (w cloudTxn) dropRowsKeptForRemarks(c *fsmpb.LogicalCloud) {
	for _, row := range w.certificateRowsOf(c) {
		if row.GetRemoved() && len(row.GetRemarks()) > 0 && w.isLeaving(row) {
			mustDelete(w.txn, tableCertificates, row)
		}
	}
}

// clusterLocation identifies a registered Kubernetes cluster. Certificate rows and cluster
// references both implement it.
type clusterLocation interface {
	GetProvider() string
	GetCluster() string
}

func sameLocation(a, b clusterLocation) bool {
	return a.GetProvider() == b.GetProvider() && a.GetCluster() == b.GetCluster()
}

// beginGeneration discards the cloud's keys and certificates and requests new ones.
func (w cloudTxn) beginGeneration(c *fsmpb.LogicalCloud) {
	c.Generation = w.nextGeneration()
	c.Key = nil
	defaultUser := proto.CloneOf(PlannedSettings(c).GetUsers()[0])
	defaultUser.Generation = c.GetGeneration()
	w.numberUsers(c, []*fsmpb.CloudUser{defaultUser})
	// Keep the cloud in the Kubernetes clusters that its old certificate rows name. A cluster
	// reference may have been edited to point elsewhere, but such an edit must not take effect
	// before the cloud is updated.
	planned := make(map[string]clusterLocation)
	for _, row := range w.certificateRowsOf(c) {
		mustDelete(w.txn, tableCertificates, row)
		switch {
		case !IsUp(c):
		case row.GetRemoving():
			row = proto.CloneOf(row)
			row.Generation = c.GetGeneration()
			mustInsert(w.txn, tableCertificates, row)
		default:
			planned[row.GetReference()] = row
		}
	}
	for _, reference := range c.GetPlan().GetReferences() {
		at := planned[reference]
		if at == nil {
			at = w.referenceOf(c, reference)
		}
		w.planRows(c, reference, at, false)
	}
	w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
}

// applyPlan updates the cloud's certificate rows after its plan has changed, so that the leader
// applies the new plan. Issued certificates are kept, and denied or failed ones are requested
// again. If the lifetime of certificates has changed, all are renewed.
func (w cloudTxn) applyPlan(c *fsmpb.LogicalCloud, before *fsmpb.CloudSettings) {
	w.numberUsers(c, before.GetUsers())
	for _, row := range w.certificateRowsOf(c) {
		switch {
		case !slices.Contains(c.GetPlan().GetReferences(), row.GetReference()):
			if !row.GetRemoving() {
				w.removeRow(row)
			}
		case row.GetUserOnly() && userName(c, row.GetGeneration()) == "":
			mustDelete(w.txn, tableCertificates, row)
		}
	}
	renew := before.GetExpirationSeconds() != PlannedSettings(c).GetExpirationSeconds()
	for _, reference := range c.GetPlan().GetReferences() {
		w.planRows(c, reference, w.referenceOf(c, reference), renew)
	}
	w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
}

// planRows creates or updates a cloud's certificate rows for one Kubernetes cluster, so that they
// match the cloud's plan. These are the cloud's main row and one row for each additional user.
func (w cloudTxn) planRows(c *fsmpb.LogicalCloud, reference string, at clusterLocation, renew bool) {
	generations := []uint64{c.GetGeneration()}
	for _, u := range PlannedSettings(c).GetUsers() {
		if u.GetGeneration() != c.GetGeneration() {
			generations = append(generations, u.GetGeneration())
		}
	}
	cluster := w.object(kindCluster, at.GetProvider(), at.GetCluster()).GetCluster()
	usesTokens := cluster.GetUserCredential() == fsmpb.UserCredential_USER_CREDENTIAL_TOKEN
	for _, generation := range generations {
		row := w.rowToUpdate(c, reference, at, generation)
		if !row.GetUserOnly() {
			row.Wanted = c.GetPlan().GetRevision()
		}
		switch {
		case userName(c, generation) == "":
			forgetCertificate(row, certificateNotNeeded)
			row.AccountRevision = 0
		case row.GetAccountRevision() != 0:
		case HasIdentity(c, generation), usesTokens && row.GetPem() == "":
			forgetCertificate(row, certificateNotNeeded)
			row.AccountRevision = c.GetPlan().GetRevision()
		case renew, row.IsRefused():
			row.State = certificateWanted
		}
		w.setWaitReason(row, "", "")
		mustInsert(w.txn, tableCertificates, row)
	}
}

// rowToUpdate returns the certificate row that planRows should update. That is a copy of the
// existing row, or a new row if the cloud is new in the Kubernetes cluster.
//
// If the cluster reference now points to a different cluster, the cloud must be removed from the
// old one. The old row is therefore marked for removal, and renamed to REFERENCE@PROVIDER+CLUSTER,
// which cannot collide with a real reference.
func (w cloudTxn) rowToUpdate(
	c *fsmpb.LogicalCloud, reference string, at clusterLocation, generation uint64,
) *fsmpb.Certificate {
	row := &fsmpb.Certificate{
		Project:    c.GetProject(),
		Cloud:      c.GetMetadata().GetName(),
		Reference:  reference,
		Provider:   at.GetProvider(),
		Cluster:    at.GetCluster(),
		Generation: generation,
		UserOnly:   generation != c.GetGeneration(),
		State:      certificateWanted,
	}
	old := rowByID(w.txn, tableCertificates, certificateKey(row))
	if old != nil && !old.GetRemoving() && sameLocation(old, at) {
		return proto.CloneOf(old)
	}
	isLiveMainRow := old != nil && !old.GetUserOnly() && !old.GetRemoved()
	if isLiveMainRow && !sameLocation(old, at) && w.follows(cloudsLeaveFormerClusters) {
		former := proto.CloneOf(old)
		former.Reference += "@" + old.GetProvider() + "+" + old.GetCluster()
		w.removeRow(former)
	}
	// The field Round counts the row's certificate requests. Continue the old row's numbering, so
	// that a late result of an old request is ignored and cannot be mistaken for the result of a
	// new one.
	row.Round = old.GetRound()
	return row
}

func forgetCertificate(row *fsmpb.Certificate, next fsmpb.CertificateState) {
	row.State = next
	row.RequestName = ""
	row.RequestUid = ""
	row.Pem = ""
	row.Serial = ""
	row.NotBeforeWallMs = 0
	row.NotAfterWallMs = 0
	row.RenewWallMs = 0
}

// terminate deletes the cloud's keys and certificates, and marks the cloud for removal from its
// Kubernetes clusters.
func (w cloudTxn) terminate(c *fsmpb.LogicalCloud) {
	c.Key = nil
	c.Plan = planWithRevision(c.GetPlan(), w.nextGeneration())
	for _, row := range w.certificateRowsOf(c) {
		w.removeRow(row)
	}
	for _, o := range w.userKeys(c) {
		w.dropObject(o)
	}
	w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_TERMINATING)
}

// removeRow deletes a row's certificate, and marks the cloud's objects in that Kubernetes cluster
// for removal.
func (w cloudTxn) removeRow(old *fsmpb.Certificate) {
	if old.GetUserOnly() {
		mustDelete(w.txn, tableCertificates, old)
		return
	}
	row := &fsmpb.Certificate{
		Project:     old.GetProject(),
		Cloud:       old.GetCloud(),
		Reference:   old.GetReference(),
		Provider:    old.GetProvider(),
		Cluster:     old.GetCluster(),
		Generation:  old.GetGeneration(),
		State:       certificateWanted,
		Round:       old.GetRound(),
		Removing:    true,
		Removed:     old.GetRemoved(),
		SinceWallMs: w.cmd.GetWallMs(),
	}
	if old.GetRemoved() {
		row.Remarks = old.GetRemarks()
		row.NamespaceOutcome = old.GetNamespaceOutcome()
	}
	mustInsert(w.txn, tableCertificates, row)
}

// isLeaving reports whether the cloud is leaving the row's Kubernetes cluster, because the cloud's
// plan no longer lists the row's cluster reference.
func (w cloudTxn) isLeaving(row *fsmpb.Certificate) bool {
	return !slices.Contains(w.cloud(row.GetProject(), row.GetCloud()).GetCloud().GetPlan().GetReferences(),
		row.GetReference())
}
