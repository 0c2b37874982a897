package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	// maxRequestName is the maximum length of a certificate request's name in Kubernetes.
	maxRequestName = 253
	// maxCertificate is the maximum length of a certificate in PEM, in bytes.
	maxCertificate = 64 << 10
	// maxObservations is the maximum number of observations or requests in one command.
	maxObservations = 1024
	// maxCloudKey is the maximum length, in bytes, of each part of a cloud's key.
	maxCloudKey = 16 << 10
	maxRemarks  = 16
)

// CodeStuck means that objects of a terminated cloud cannot be removed from a cluster.
const CodeStuck = "stuck"

// installCloudKey stores the key pair of a logical cloud's user, and records the first certificate
// requests for that key. Each key of each user has a unique number, its generation, so the command
// names the generation instead of the user. The command is refused if a key is already stored for
// that generation.
func (w cloudTxn) installCloudKey(c *fsmpb.InstallCloudKey) Result {
	o := w.cloud(c.GetProject(), c.GetCloud())
	switch cloud := w.cloudForUser(c.GetProject(), c.GetCloud(), c.GetGeneration()); {
	case o == nil:
		return Result{Refusal: refuseCloudUnknown(c.GetProject(), c.GetCloud())}
	case !IsUp(cloud), cloud.GetGeneration() != c.GetGeneration(), cloud.GetUser() == "",
		HasIdentity(cloud, c.GetGeneration()):
		return Result{
			Refusal: refuseCloudKeyOutdated(c.GetGeneration(), objectText(o), stateText(cloud), cloud.GetGeneration()),
		}
	case cloud.GetKey() != nil:
		return Result{Refusal: refuseCloudKeyExists(objectText(o), c.GetGeneration())}
	}
	if refusal := checkCloudKey(c.GetKey()); refusal != nil {
		return Result{Refusal: refusal}
	}
	if refusal := w.seal().checkCiphertext(c.GetKey().GetSealed()); refusal != nil {
		return Result{Refusal: refusal}
	}
	if n := len(c.GetRequests()); n > maxObservations {
		return Result{Refusal: refuseCloudRequestCountInvalid(n, maxObservations)}
	}
	w.storeKey(o, c.GetGeneration(), c.GetKey())
	w.record(auditaction.CloudKey, objectPath(o),
		fmt.Sprintf("generation %d, %s", c.GetGeneration(), c.GetKey().GetCommonName()))
	for _, r := range c.GetRequests() {
		w.recordRequest(r)
	}
	return Result{}
}

func checkCloudKey(k *fsmpb.CloudKey) *Refusal {
	if k.GetCommonName() == "" || len(k.GetCommonName()) > maxObjectName {
		return refuseCloudKeyNameInvalid(maxObjectName)
	}
	for _, part := range [][]byte{k.GetSealed(), k.GetPublicKey(), k.GetRequest()} {
		if len(part) == 0 || len(part) > maxCloudKey {
			return refuseCloudKeyIncomplete(maxCloudKey)
		}
	}
	return nil
}

// Requested is the result of a RequestCertificates command. It counts the requests that were
// recorded.
type Requested int

// requestCertificates records certificate requests before they are created in Kubernetes. It skips
// outdated requests, and is refused if all of them are outdated.
func (w cloudTxn) requestCertificates(c *fsmpb.RequestCertificates) Result {
	if n := len(c.GetRequests()); n == 0 || n > maxObservations {
		return Result{Refusal: refuseCertificateRequestCountInvalid(n, maxObservations)}
	}
	done := 0
	for _, r := range c.GetRequests() {
		if w.recordRequest(r) {
			done++
		}
	}
	if done == 0 {
		return Result{Refusal: refuseCertificateRequestsOutdated()}
	}
	return Result{Value: Requested(done)}
}

// recordRequest records a certificate request, and reports whether it did. It skips a request that
// is outdated or invalid. The certificate must be in the state "wanted", or in the state "issued"
// if the request is a renewal.
func (w cloudTxn) recordRequest(r *fsmpb.CertificateRequest) bool {
	old := w.certificateForUser(r.GetProject(), r.GetCloud(), r.GetReference(), r.GetGeneration())
	cloud := w.cloudForUser(r.GetProject(), r.GetCloud(), r.GetGeneration())
	state := old.GetState()
	mayRequest := state == certificateWanted || state == fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED
	switch {
	case old == nil, old.GetRemoving(), cloud.GetKey() == nil, !mayRequest,
		cloud.GetGeneration() != r.GetGeneration(), old.GetGeneration() != r.GetGeneration(),
		r.GetRound() != old.GetRound()+1, r.GetName() == "", len(r.GetName()) > maxRequestName:
		return false
	}
	row := proto.CloneOf(old)
	row.State = fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED
	row.Round = r.GetRound()
	row.RequestName = r.GetName()
	row.RequestUid = ""
	w.setWaitReason(row, "", "")
	mustInsert(w.txn, tableCertificates, row)
	w.record(auditaction.CertificateRequest, certificatePath(row),
		fmt.Sprintf("generation %d, round %d: %s", row.GetGeneration(), row.GetRound(), row.GetRequestName()))
	return true
}

func certificatePath(c *fsmpb.Certificate) string {
	return c.GetProject() + "/" + c.GetCloud() + "/" + c.GetReference()
}

// setWaitReason records why work on a certificate is not making progress.
func (w cloudTxn) setWaitReason(row *fsmpb.Certificate, code, detail string) {
	code = truncate(code)
	detail = truncate(detail)
	if code != row.GetCode() || row.GetSinceWallMs() == 0 {
		row.SinceWallMs = w.cmd.GetWallMs()
	}
	row.Code = code
	row.Detail = detail
}

// discloseKubeconfig writes the audit record before the caller gets a kubeconfig with the
// credentials of a cloud's user. It is refused if those credentials are outdated or not ready.
func (w cloudTxn) discloseKubeconfig(c *fsmpb.DiscloseKubeconfig) Result {
	o := w.cloud(c.GetProject(), c.GetCloud())
	cloud := w.cloudForUser(c.GetProject(), c.GetCloud(), c.GetGeneration())
	switch {
	case o == nil:
		return Result{Refusal: refuseCloudUnknown(c.GetProject(), c.GetCloud())}
	case !IsUp(cloud), cloud.GetGeneration() != c.GetGeneration(), cloud.GetKey() == nil && !LiveChanges(w.meta):
		return Result{Refusal: refuseGenerationOutdated(objectText(o), stateText(cloud),
			cloud.GetGeneration(), c.GetGeneration())}
	case len(c.GetReferences()) == 0:
		return Result{Refusal: refuseKubeconfigWithoutReference()}
	}
	for _, reference := range c.GetReferences() {
		row := w.certificateForUser(c.GetProject(), c.GetCloud(), reference, c.GetGeneration())
		if row.GetPem() == "" && row.GetAccountRevision() == 0 {
			return Result{Refusal: refuseCertificateMissing(objectText(o), truncate(reference), c.GetGeneration())}
		}
	}
	detail := fmt.Sprintf("generation %d: %s", c.GetGeneration(), truncateList(c.GetReferences()))
	if len(PlannedSettings(cloud).GetUsers()) > 1 {
		detail = "user " + cloud.GetUser() + ", " + detail
	}
	w.record(auditaction.KubeconfigDisclose, objectPath(o), detail)
	return Result{}
}

// Observed is the result of an ObserveCertificates command. It counts the observations that were
// accepted.
type Observed int

// observeCertificates records what the leader did and saw in the Kubernetes clusters. It skips
// observations about an earlier generation or an earlier certificate request. The command is
// refused if all observations are skipped.
func (w cloudTxn) observeCertificates(c *fsmpb.ObserveCertificates) Result {
	if n := len(c.GetObservations()); n == 0 || n > maxObservations {
		return Result{Refusal: refuseObservationCountInvalid(n, maxObservations)}
	}
	done := 0
	var refusal *Refusal
	for _, o := range c.GetObservations() {
		refusal = w.observeCertificate(o)
		if refusal == nil {
			done++
		}
	}
	if done == 0 {
		return Result{Refusal: refusal}
	}
	return Result{Value: Observed(done)}
}

func (w cloudTxn) observeCertificate(o *fsmpb.CertificateObservation) *Refusal {
	old := w.certificateForUser(o.GetProject(), o.GetCloud(), o.GetReference(), o.GetGeneration())
	if old == nil || old.GetGeneration() != o.GetGeneration() {
		return refuseCertificateOutdated(o.GetProject(), o.GetCloud(), truncate(o.GetReference()),
			o.GetGeneration(), old.GetGeneration())
	}
	row := proto.CloneOf(old)
	var refusal *Refusal
	switch {
	case o.GetKind() == fsmpb.CertificateObservation_KIND_WAITING:
	case old.GetRemoving():
		refusal = w.observeRemoval(row, o)
	case o.GetKind() == fsmpb.CertificateObservation_KIND_APPLIED:
		refusal = w.observeApplied(row, o)
	case o.GetKind() == fsmpb.CertificateObservation_KIND_REJECTED:
		refusal = w.observeRejected(row, o)
	default:
		refusal = w.observeRequest(row, o)
	}
	if refusal != nil {
		return refusal
	}
	// Store the reported reason why the certificate is waiting. If the request is denied or failed
	// both before and after this observation, keep the reason for that failure instead. Lower
	// feature levels always overwrite the reason.
	if !old.IsRefused() || !row.IsRefused() || !LiveChanges(w.meta) {
		w.setWaitReason(row, o.GetCode(), o.GetDetail())
	}
	if proto.Equal(row, old) {
		return nil
	}
	mustInsert(w.txn, tableCertificates, row)
	// Delete the record once the cloud has left this Kubernetes cluster. If the record has notes
	// for the operator about leftover objects (remarks), keep it until the next action on the
	// cloud, such as an update.
	if row.GetRemoved() && w.isLeaving(row) && len(row.GetRemarks()) == 0 {
		mustDelete(w.txn, tableCertificates, row)
	}
	w.updateCloudState(o.GetProject(), o.GetCloud())
	return nil
}

func (w cloudTxn) observeRemoval(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	switch {
	case o.GetKind() == fsmpb.CertificateObservation_KIND_REMOVED:
		if !row.GetRemoved() {
			w.record(auditaction.CloudRemove, certificatePath(row), fmt.Sprintf("generation %d", row.GetGeneration()))
		}
		row.Removed = true
		row.NamespaceOutcome = o.GetNamespaceOutcome()
		if w.follows(removalsKeepRemarks) {
			row.Remarks = remarksOf(o)
		}
	case o.GetKind() != fsmpb.CertificateObservation_KIND_STUCK:
		return refuseCertificateInRemoval(certificatePath(row))
	case o.GetCode() != CodeStuck:
		return refuseCertificateCodeInvalid(CodeStuck)
	}
	return nil
}

func (w cloudTxn) observeApplied(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	if o.GetRevision() > row.GetWanted() {
		return refuseRevisionInvalid(o.GetRevision(), row.GetWanted())
	}
	if o.GetRevision() >= row.GetApplied() {
		row.Remarks = remarksOf(o)
	}
	if o.GetRevision() > row.GetApplied() {
		row.Applied = o.GetRevision()
		w.record(auditaction.CloudApply, certificatePath(row),
			fmt.Sprintf("generation %d, revision %d", row.GetGeneration(), o.GetRevision()))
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
func (w cloudTxn) observeRequest(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	waits := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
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
			w.record(auditaction.CertificateRequested, certificatePath(row), detail)
		}
	case fsmpb.CertificateObservation_KIND_APPROVED:
		if row.GetState() != fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED {
			row.State = fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED
			w.record(auditaction.CertificateApprove, certificatePath(row), detail)
		}
	case fsmpb.CertificateObservation_KIND_ISSUED:
		return w.observeIssued(row, o, detail)
	case fsmpb.CertificateObservation_KIND_DENIED:
		row.State = fsmpb.CertificateState_CERTIFICATE_STATE_DENIED
		w.record(auditaction.CertificateDenied, certificatePath(row), truncate(detail+": "+o.GetDetail()))
	case fsmpb.CertificateObservation_KIND_FAILED:
		row.State = fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
		w.record(auditaction.CertificateFailed, certificatePath(row), truncate(detail+": "+o.GetDetail()))
	case fsmpb.CertificateObservation_KIND_LOST:
		row.State = fsmpb.CertificateState_CERTIFICATE_STATE_WANTED
		row.RequestUid = ""
		w.record(auditaction.CertificateLost, certificatePath(row), truncate(detail+": "+o.GetDetail()))
	default:
		return refuseObservationKindUnknown(o.GetKind())
	}
	return nil
}

// observeIssued stores a new certificate in place of the previous one.
func (w cloudTxn) observeIssued(row *fsmpb.Certificate, o *fsmpb.CertificateObservation, detail string) *Refusal {
	from := o.GetNotBeforeWallMs()
	to := o.GetNotAfterWallMs()
	n := len(o.GetPem())
	validSize := n > 0 && n <= maxCertificate
	validPeriod := from >= 0 && to > from
	validSerial := o.GetSerial() != "" && len(o.GetSerial()) <= maxName
	if !validSize || !validPeriod || !validSerial {
		return refuseCertificateInvalid(n, truncate(o.GetSerial()), from, to)
	}
	row.State = fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED
	row.Pem = o.GetPem()
	row.Serial = o.GetSerial()
	row.NotBeforeWallMs = from
	row.NotAfterWallMs = to
	row.RenewWallMs = max(from+(to-from)/3*2, o.GetRenewWallMs())
	w.record(auditaction.CertificateIssue, certificatePath(row),
		fmt.Sprintf("%s, serial number %s, until %s", detail, row.GetSerial(), audit.Time(to)))
	return nil
}

// observeRejected discards a certificate that Kubernetes no longer accepts, so that the leader
// requests a new one.
func (w cloudTxn) observeRejected(row *fsmpb.Certificate, o *fsmpb.CertificateObservation) *Refusal {
	if row.GetPem() == "" || row.GetSerial() != o.GetSerial() {
		return refuseCertificateRequestsOutdated()
	}
	row.RejectedSerial = row.GetSerial()
	row.RejectedWallMs = w.cmd.GetWallMs()
	forgetCertificate(row, certificateWanted)
	w.record(auditaction.CertificateRejected, certificatePath(row), "serial number "+row.GetRejectedSerial())
	next, c := copyCloud(w.cloud(row.GetProject(), row.GetCloud()))
	if c.GetState() == fsmpb.CloudState_CLOUD_STATE_INSTANTIATED {
		w.setCloudState(c, fsmpb.CloudState_CLOUD_STATE_INSTANTIATING)
		w.putObject(next)
	}
	return nil
}
