package clouds

import (
	"hash/fnv"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// rowKey identifies a row of the replicated state.
type rowKey struct {
	project, cloud, reference string
	user                      uint64 // user is the generation of a row for one user, and 0 for the main row.
}

func keyOf(row *fsmpb.Certificate) rowKey {
	key := rowKey{project: row.GetProject(), cloud: row.GetCloud(), reference: row.GetReference()}
	if row.GetUserOnly() {
		key.user = row.GetGeneration()
	}
	return key
}

// cloudOf returns the cloud as it is planned for a row's user.
func cloudOf(view *fsm.View, row *fsmpb.Certificate) *fsmpb.LogicalCloud {
	return view.CloudFor(row.GetProject(), row.GetCloud(), row.GetGeneration())
}

func (k rowKey) String() string { return k.project + "/" + k.cloud + "/" + k.reference }

// owner returns the identity from which the names and labels of a row's objects are derived.
func owner(view *fsm.View, row *fsmpb.Certificate) certificate.Owner {
	return certificate.Owner{
		ClusterID: view.Meta().GetClusterId(), Project: row.GetProject(), Cloud: row.GetCloud(),
		Reference: row.GetReference(), Generation: row.GetGeneration(),
	}
}

// newObservation creates an observation of a row's current round.
func newObservation(row *fsmpb.Certificate, kind fsmpb.CertificateObservation_Kind, why reason) *fsmpb.CertificateObservation {
	return &fsmpb.CertificateObservation{
		Kind: kind, Project: row.GetProject(), Cloud: row.GetCloud(), Reference: row.GetReference(),
		Generation: row.GetGeneration(), Round: row.GetRound(), RequestUid: row.GetRequestUid(),
		Code: why.code, Detail: why.detail,
	}
}

// wantsCertificate reports whether a row's certificate needs work now. No work is possible until the cloud has its key.
func wantsCertificate(row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud, now time.Time) bool {
	if row.GetRemoving() || cloud.GetKey() == nil || cloud.GetGeneration() != row.GetGeneration() || !fsm.IsUp(cloud) {
		return false
	}
	switch row.GetState() {
	case fsmpb.CertificateState_CERTIFICATE_STATE_WANTED, fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED,
		fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED:
		return true
	case fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED:
		return !now.Before(renewAt(row))
	case fsmpb.CertificateState_CERTIFICATE_STATE_DENIED, fsmpb.CertificateState_CERTIFICATE_STATE_FAILED,
		fsmpb.CertificateState_CERTIFICATE_STATE_UNSPECIFIED, fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED:
	}
	return false
}

func isRefused(row *fsmpb.Certificate) bool {
	return row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_DENIED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
}

// wantsObjects reports whether the plan is not applied yet.
func wantsObjects(row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud) bool {
	return !row.GetRemoving() && row.GetApplied() < row.GetWanted() && cloud.GetGeneration() == row.GetGeneration() && fsm.IsUp(cloud)
}

// wantsRemoval reports whether objects may remain in a cluster that a cloud no longer uses.
func wantsRemoval(row *fsmpb.Certificate) bool { return row.GetRemoving() && !row.GetRemoved() }

// renewAt returns when to renew a certificate. That is the recorded time, normally after two thirds of the lifetime, plus
// up to a twentieth of the lifetime, so that certificates issued together are not renewed together.
func renewAt(row *fsmpb.Certificate) time.Time {
	spread := (row.GetNotAfterWallMs() - row.GetNotBeforeWallMs()) / 20
	h := fnv.New64a()
	_, _ = h.Write([]byte(keyOf(row).String() + row.GetSerial()))
	later := int64(0)
	if spread > 0 {
		later = int64(h.Sum64() % uint64(spread)) //nolint:gosec // less than spread
	}
	return time.UnixMilli(row.GetRenewWallMs() + later)
}

// minRenewalPause is the least time between a certificate's arrival and its renewal.
const minRenewalPause = 30 * time.Second

// earliestRenewal returns the earliest time at which a new certificate may be renewed. It prevents a loop of renewals if
// certificates are already due when they arrive, which happens if clocks differ or the signer's CA expires soon.
func earliestRenewal(arrived, expires time.Time) time.Time {
	return arrived.Add(max(minRenewalPause, expires.Sub(arrived)/2))
}
