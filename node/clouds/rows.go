package clouds

import (
	"hash/fnv"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// rowKey identifies a row: an fsmpb.Certificate record that tracks a logical cloud's progress in
// one Kubernetes cluster. Besides its main row there, a cloud can have rows that track only one
// user's credential (see the package documentation).
type rowKey struct {
	project, cloud, reference string
	// user is 0 for the main row. In a user's row, it is the generation of the user's key.
	user uint64
}

func rowKeyOf(row *fsmpb.Certificate) rowKey {
	key := rowKey{project: row.GetProject(), cloud: row.GetCloud(), reference: row.GetReference()}
	if row.GetUserOnly() {
		key.user = row.GetGeneration()
	}
	return key
}

// cloudOf returns the logical cloud that a certificate record (row) belongs to. A cloud can have
// several users, so the User, Generation and Key fields of the result are set to those of the
// certificate's user.
func cloudOf(view *fsm.View, row *fsmpb.Certificate) *fsmpb.LogicalCloud {
	return view.CloudFor(row.GetProject(), row.GetCloud(), row.GetGeneration())
}

func (k rowKey) String() string { return k.project + "/" + k.cloud + "/" + k.reference }

// ownerOf identifies the logical cloud and cluster reference that row tracks. The Kubernetes
// objects that are created for them get their names and labels from this identity.
func ownerOf(view *fsm.View, row *fsmpb.Certificate) certificate.Owner {
	return certificate.Owner{
		ClusterID: view.Meta().GetClusterId(), Project: row.GetProject(), Cloud: row.GetCloud(),
		Reference: row.GetReference(), Generation: row.GetGeneration(),
	}
}

// newObservation creates a progress report ("observation") about the row's current attempt to get a
// certificate.
func newObservation(
	row *fsmpb.Certificate, kind fsmpb.CertificateObservation_Kind, why reason,
) *fsmpb.CertificateObservation {
	return &fsmpb.CertificateObservation{
		Kind: kind, Project: row.GetProject(), Cloud: row.GetCloud(), Reference: row.GetReference(),
		Generation: row.GetGeneration(), Round: row.GetRound(), RequestUid: row.GetRequestUid(),
		Code: why.code, Detail: why.detail,
	}
}

// wantsCertificate reports whether a user's certificate must be requested, waited for or renewed
// now. It returns false until the user's key pair has been generated.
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

// wantsObjects reports whether the latest revision of a logical cloud's objects, such as quotas and
// roles, still has to be applied to the Kubernetes cluster that row tracks.
func wantsObjects(row *fsmpb.Certificate, cloud *fsmpb.LogicalCloud) bool {
	isBehind := row.GetApplied() < row.GetWanted()
	sameGeneration := cloud.GetGeneration() == row.GetGeneration()
	return !row.GetRemoving() && isBehind && sameGeneration && fsm.IsUp(cloud)
}

// wantsRemoval reports whether the cloud has stopped using the row's cluster, and its objects there
// still have to be deleted.
func wantsRemoval(row *fsmpb.Certificate) bool { return row.GetRemoving() && !row.GetRemoved() }

// renewAt returns when to renew a certificate. The replicated state records a renewal time,
// normally two thirds into the certificate's lifetime. renewAt adds a jitter of up to 5% of the
// lifetime, so that certificates that were issued together are not renewed together.
func renewAt(row *fsmpb.Certificate) time.Time {
	maxJitter := (row.GetNotAfterWallMs() - row.GetNotBeforeWallMs()) / 20
	h := fnv.New64a()
	_, _ = h.Write([]byte(rowKeyOf(row).String() + row.GetSerial()))
	later := int64(0)
	if maxJitter > 0 {
		later = int64(h.Sum64() % uint64(maxJitter)) //nolint:gosec // less than maxJitter
	}
	return time.UnixMilli(row.GetRenewWallMs() + later)
}

// minRenewalPause is the least time between a certificate's arrival and its renewal.
const minRenewalPause = 30 * time.Second

// earliestRenewal returns the earliest time at which a new certificate may be renewed. Without this
// limit, a certificate that already needs renewal when it arrives would cause an endless loop of
// renewals. That can happen if clocks differ or if the signer's CA expires soon.
func earliestRenewal(arrived, expires time.Time) time.Time {
	return arrived.Add(max(minRenewalPause, expires.Sub(arrived)/2))
}
