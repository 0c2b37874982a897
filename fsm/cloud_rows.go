package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A cloud has one main row per reference of its plan, with the progress of its objects and the
// certificate for the cloud's key. Each user with a generation of its own has another row there.

const (
	certificateWanted    = fsmpb.CertificateState_CERTIFICATE_STATE_WANTED
	certificateNotNeeded = fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED
)

func (w *entryTxn) rowsOf(c *fsmpb.LogicalCloud) []*fsmpb.Certificate {
	return gather(certificatesOf(w.txn, c.GetProject(), c.GetMetadata().GetName()))
}

func (w *entryTxn) referenceOf(c *fsmpb.LogicalCloud, name string) *fsmpb.ClusterReference {
	return w.object(kindReference, c.GetProject(), c.GetMetadata().GetName(), name).GetReference()
}

// dropRemarked deletes the rows of clusters that a cloud has left, which were kept for their remarks.
func (w *entryTxn) dropRemarked(c *fsmpb.LogicalCloud) {
	for _, row := range w.rowsOf(c) {
		if row.GetRemoved() && len(row.GetRemarks()) > 0 && w.isLeaving(row) {
			mustDelete(w.txn, tableCertificates, row)
		}
	}
}

// location is a registered Kubernetes cluster, as rows and references name it.
type location interface {
	GetProvider() string
	GetCluster() string
}

func sameLocation(a, b location) bool {
	return a.GetProvider() == b.GetProvider() && a.GetCluster() == b.GetCluster()
}

// beginGeneration discards the cloud's keys and certificates and requests new ones.
func (w *entryTxn) beginGeneration(c *fsmpb.LogicalCloud) {
	c.Generation = w.nextGeneration()
	c.Key = nil
	w.numberUsers(c, []*fsmpb.CloudUser{{Name: PlannedSettings(c).GetUsers()[0].GetName(), Generation: c.GetGeneration()}})
	planned := make(map[string]location) // references may have changed since the plan was made
	for _, row := range w.rowsOf(c) {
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
	w.enter(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
}

// applyPlan has a changed plan applied to the clusters. Certificates stay, except that denied
// and failed ones are requested again, and all are renewed if their lifetime changes.
func (w *entryTxn) applyPlan(c *fsmpb.LogicalCloud, before *fsmpb.CloudSettings) {
	w.numberUsers(c, before.GetUsers())
	for _, row := range w.rowsOf(c) {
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
	w.enter(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
}

// planRows makes the rows of a reference follow the plan.
func (w *entryTxn) planRows(c *fsmpb.LogicalCloud, reference string, at location, renew bool) {
	generations := []uint64{c.GetGeneration()}
	for _, u := range PlannedSettings(c).GetUsers() {
		if u.GetGeneration() != c.GetGeneration() {
			generations = append(generations, u.GetGeneration())
		}
	}
	cluster := w.object(kindCluster, at.GetProvider(), at.GetCluster()).GetCluster()
	for _, generation := range generations {
		row := w.continueRow(c, reference, at, generation)
		if !row.GetUserOnly() {
			row.Wanted = c.GetPlan().GetRevision()
		}
		switch {
		case userName(c, generation) == "":
			forgetCertificate(row, certificateNotNeeded)
			row.AccountRevision = 0
		case row.GetAccountRevision() != 0:
		case cluster.GetUserCredential() == fsmpb.UserCredential_USER_CREDENTIAL_TOKEN && row.GetPem() == "":
			forgetCertificate(row, certificateNotNeeded)
			row.AccountRevision = c.GetPlan().GetRevision()
		case renew, isRefusedCertificate(row):
			row.State = certificateWanted
		}
		w.setWaitReason(row, "", "")
		mustInsert(w.txn, tableCertificates, row)
	}
}

// continueRow returns a copy of a row, or a new one if the cloud is new in that cluster. If the
// reference named another cluster before, the cloud leaves that one under a name that no reference can
// have; below [PoolLevel] only the drift check removes it from there.
func (w *entryTxn) continueRow(c *fsmpb.LogicalCloud, reference string, at location, generation uint64) *fsmpb.Certificate {
	row := &fsmpb.Certificate{
		Project: c.GetProject(), Cloud: c.GetMetadata().GetName(), Reference: reference, Provider: at.GetProvider(), Cluster: at.GetCluster(),
		Generation: generation, UserOnly: generation != c.GetGeneration(), State: certificateWanted,
	}
	old := first[*fsmpb.Certificate](w.txn, tableCertificates, certificateKey(row))
	if old != nil && !old.GetRemoving() && sameLocation(old, at) {
		return proto.CloneOf(old)
	}
	if old != nil && !old.GetUserOnly() && !old.GetRemoved() && !sameLocation(old, at) && w.atLevel(PoolLevel) {
		former := proto.CloneOf(old)
		former.Reference += "@" + old.GetProvider() + "+" + old.GetCluster()
		w.removeRow(former)
	}
	row.Round = old.GetRound() // late observations of its requests must not count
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

// terminate deletes the keys and the certificates, and has the cloud removed from its clusters.
func (w *entryTxn) terminate(c *fsmpb.LogicalCloud) {
	c.Key = nil
	c.Plan = planWithRevision(c.GetPlan(), w.nextGeneration())
	for _, row := range w.rowsOf(c) {
		w.removeRow(row)
	}
	for _, o := range w.userKeys(c) {
		w.dropObject(o)
	}
	w.enter(c, fsmpb.CloudState_CLOUD_STATE_TERMINATING)
}

// removeRow deletes a row's certificate, and has its objects removed from the cluster.
func (w *entryTxn) removeRow(old *fsmpb.Certificate) {
	if old.GetUserOnly() {
		mustDelete(w.txn, tableCertificates, old)
		return
	}
	row := &fsmpb.Certificate{
		Project: old.GetProject(), Cloud: old.GetCloud(), Reference: old.GetReference(), Provider: old.GetProvider(), Cluster: old.GetCluster(),
		Generation: old.GetGeneration(), State: certificateWanted, Round: old.GetRound(),
		Removing: true, Removed: old.GetRemoved(), SinceWallMs: w.cmd.GetWallMs(),
	}
	if old.GetRemoved() {
		row.Remarks = old.GetRemarks()
	}
	mustInsert(w.txn, tableCertificates, row)
}

// isLeaving reports whether a row is of a cluster that was taken out of its cloud's plan.
func (w *entryTxn) isLeaving(row *fsmpb.Certificate) bool {
	return !slices.Contains(w.cloud(row.GetProject(), row.GetCloud()).GetCloud().GetPlan().GetReferences(), row.GetReference())
}
