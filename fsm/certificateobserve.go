package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Observed is the value of an ObserveCertificates command: how many observations were
// accepted.
type Observed int

// observeCertificates records what the leader did and saw in the clusters. Observations of an
// older generation, round or request are skipped; if all are, the command is refused.
func (w *entryTxn) observeCertificates(c *fsmpb.ObserveCertificates) Result {
	if n := len(c.GetObservations()); n == 0 || n > maxObserve {
		return Result{Refusal: refuseObservationCountInvalid(n, maxObserve)}
	}
	done := 0
	var no *Refusal
	for _, o := range c.GetObservations() {
		if no = w.observeCertificate(o); no == nil {
			done++
		}
	}
	if done == 0 {
		return Result{Refusal: no}
	}
	return Result{Value: Observed(done)}
}

func (w *entryTxn) observeCertificate(o *fsmpb.CertificateObservation) *Refusal {
	old := w.certificateFor(o.GetProject(), o.GetCloud(), o.GetReference(), o.GetGeneration())
	if old == nil || old.GetGeneration() != o.GetGeneration() {
		return refuseCertificateOutdated(o.GetProject(), o.GetCloud(), truncate(o.GetReference()), o.GetGeneration(), old.GetGeneration())
	}
	row := proto.CloneOf(old)
	var no *Refusal
	switch {
	case o.GetKind() == fsmpb.CertificateObservation_KIND_WAITING:
	case old.GetRemoving():
		no = w.observeRemoval(row, o)
	case o.GetKind() == fsmpb.CertificateObservation_KIND_APPLIED:
		no = w.observeApplied(row, o)
	case o.GetKind() == fsmpb.CertificateObservation_KIND_REJECTED:
		no = w.observeRejected(row, o)
	default:
		no = w.observeRequest(row, o)
	}
	if no != nil {
		return no
	}
	if !isRefusedCertificate(old) || !isRefusedCertificate(row) || !LiveChanges(w.meta) { // the reason of a refusal stays
		w.setWaitReason(row, o.GetCode(), o.GetDetail())
	}
	if proto.Equal(row, old) {
		return nil
	}
	mustInsert(w.txn, tableCertificates, row)
	if row.GetRemoved() && w.isLeaving(row) && len(row.GetRemarks()) == 0 { // remarks stay until the next action
		mustDelete(w.txn, tableCertificates, row)
	}
	w.updateCloudState(o.GetProject(), o.GetCloud())
	return nil
}

func (w *entryTxn) observeRemoval(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	switch {
	case o.GetKind() == fsmpb.CertificateObservation_KIND_REMOVED:
		if !row.GetRemoved() {
			w.record("cloud.remove", certificatePath(row), fmt.Sprintf("generation %d", row.GetGeneration()))
		}
		row.Removed = true
		if w.meta.GetFeatureLevel() >= cloudDefaultsLevel {
			row.Remarks = remarksOf(o)
		}
	case o.GetKind() != fsmpb.CertificateObservation_KIND_STUCK:
		return refuseCertificateInRemoval(certificatePath(row))
	case o.GetCode() != CodeStuck:
		return refuseCertificateCodeInvalid(CodeStuck)
	}
	return nil
}

func (w *entryTxn) observeApplied(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	if o.GetRevision() > row.GetWanted() {
		return refuseRevisionInvalid(o.GetRevision(), row.GetWanted())
	}
	if o.GetRevision() >= row.GetApplied() {
		row.Remarks = remarksOf(o)
	}
	if o.GetRevision() > row.GetApplied() {
		row.Applied = o.GetRevision()
		w.record("cloud.apply", certificatePath(row), fmt.Sprintf("generation %d, revision %d", row.GetGeneration(), o.GetRevision()))
	}
	return nil
}

func remarksOf(o *fsmpb.CertificateObservation) (list []string) {
	for _, remark := range o.GetRemarks()[:min(len(o.GetRemarks()), maxRemarks)] {
		list = append(list, truncate(remark))
	}
	return list
}

// observeRequest records the progress of a CertificateSigningRequest.
func (w *entryTxn) observeRequest(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	waits := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED || row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
	uid := row.GetRequestUid()
	switch {
	case !waits, o.GetRound() != row.GetRound(), uid != "" && uid != o.GetRequestUid(),
		o.GetRequestUid() == "" && o.GetKind() != fsmpb.CertificateObservation_KIND_LOST:
		return refuseCertificateRequestOutdated(
			truncate(o.GetRequestUid()), o.GetRound(), certificatePath(row), uid, row.GetRound(), waits)
	case len(o.GetRequestUid()) > maxName:
		return refuseUIDInvalid(len(o.GetRequestUid()))
	}
	row.RequestUid = o.GetRequestUid()
	detail := fmt.Sprintf("%s, UID %s", row.GetRequestName(), row.GetRequestUid())
	switch o.GetKind() {
	case fsmpb.CertificateObservation_KIND_REQUESTED:
		if uid == "" {
			w.record("certificate.requested", certificatePath(row), detail)
		}
	case fsmpb.CertificateObservation_KIND_APPROVED:
		if row.GetState() != fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
			row.State = fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
			w.record("certificate.approve", certificatePath(row), detail)
		}
	case fsmpb.CertificateObservation_KIND_ISSUED:
		return w.observeIssued(row, o, detail)
	case fsmpb.CertificateObservation_KIND_DENIED:
		row.State = fsmpb.CertificateState_CERTIFICATE_STATE_DENIED
		w.record("certificate.denied", certificatePath(row), truncate(detail+": "+o.GetDetail()))
	case fsmpb.CertificateObservation_KIND_FAILED:
		row.State = fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
		w.record("certificate.failed", certificatePath(row), truncate(detail+": "+o.GetDetail()))
	case fsmpb.CertificateObservation_KIND_LOST:
		row.State, row.RequestUid = fsmpb.CertificateState_CERTIFICATE_STATE_WANTED, ""
		w.record("certificate.lost", certificatePath(row), truncate(detail+": "+o.GetDetail()))
	default:
		return refuseObservationKindUnknown(o.GetKind())
	}
	return nil
}

// observeIssued stores a new certificate in place of the previous one.
func (w *entryTxn) observeIssued(row *fsmpb.Certificate, o *fsmpb.CertificateObservation, detail string) *Refusal {
	from, to := o.GetNotBeforeWallMs(), o.GetNotAfterWallMs()
	if n := len(o.GetPem()); n == 0 || n > maxCertificate || from < 0 || to <= from || o.GetSerial() == "" || len(o.GetSerial()) > maxName {
		return refuseCertificateInvalid(n, truncate(o.GetSerial()), from, to)
	}
	row.State = fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED
	row.Pem, row.Serial, row.NotBeforeWallMs, row.NotAfterWallMs = o.GetPem(), o.GetSerial(), from, to
	row.RenewWallMs = max(from+(to-from)/3*2, o.GetRenewWallMs())
	w.record("certificate.issue", certificatePath(row), fmt.Sprintf("%s, serial number %s, until %d ms", detail, row.GetSerial(), to))
	return nil
}

// observeRejected discards a certificate that no longer logs in, and requests another one.
func (w *entryTxn) observeRejected(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	if row.GetPem() == "" || row.GetSerial() != o.GetSerial() {
		return refuseCertificateRequestsOutdated()
	}
	row.RejectedSerial, row.RejectedWallMs = row.GetSerial(), w.cmd.GetWallMs()
	forgetCertificate(row, certificateWanted)
	w.record("certificate.rejected", certificatePath(row), "serial number "+row.GetRejectedSerial())
	next, c := copyCloud(w.cloud(row.GetProject(), row.GetCloud()))
	if c.GetState() == fsmpb.CloudState_CLOUD_STATE_INSTANTIATED {
		w.enter(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
		w.putObject(next)
	}
	return nil
}
