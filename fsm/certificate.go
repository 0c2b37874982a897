package fsm

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	maxRequestName = 253      // of Kubernetes
	maxCertificate = 64 << 10 // bytes of PEM
	maxObserve     = 1024     // observations or requests in one command
	maxCloudKey    = 16 << 10 // bytes, of each part
	maxRemarks     = 16
)

// CodeStuck means that objects of a terminated cloud cannot be removed from a cluster.
const CodeStuck = "stuck"

func isRefusedCertificate(c *fsmpb.Certificate) bool {
	return c.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_DENIED || c.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
}

// installCloudKey stores the key of a generation that has none, and its first certificate
// requests. Its value is nil.
func (w *entryTxn) installCloudKey(c *fsmpb.InstallCloudKey) Result {
	o := w.cloud(c.GetProject(), c.GetCloud())
	switch cloud := w.cloudFor(c.GetProject(), c.GetCloud(), c.GetGeneration()); {
	case o == nil:
		return Result{Refusal: refuseCloudUnknown(c.GetProject(), c.GetCloud())}
	case !IsUp(cloud), cloud.GetGeneration() != c.GetGeneration(), cloud.GetUser() == "":
		return Result{Refusal: refuseCloudKeyOutdated(c.GetGeneration(), objectText(o), stateText(cloud), cloud.GetGeneration())}
	case cloud.GetKey() != nil:
		return Result{Refusal: refuseCloudKeyExists(objectText(o), c.GetGeneration())}
	}
	if no := checkCloudKey(c.GetKey()); no != nil {
		return Result{Refusal: no}
	}
	if no := w.checkCiphertext(c.GetKey().GetSealed()); no != nil {
		return Result{Refusal: no}
	}
	if n := len(c.GetRequests()); n > maxObserve {
		return Result{Refusal: refuseCloudRequestCountInvalid(n, maxObserve)}
	}
	w.storeKey(o, c.GetGeneration(), c.GetKey())
	w.record("cloud.key", objectPath(o), fmt.Sprintf("generation %d, %s", c.GetGeneration(), c.GetKey().GetCommonName()))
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

// Requested is the value of a RequestCertificates command: how many were recorded.
type Requested int

// requestCertificates records requests that are about to be created in Kubernetes. Outdated
// ones are skipped; if all are, the command is refused.
func (w *entryTxn) requestCertificates(c *fsmpb.RequestCertificates) Result {
	if n := len(c.GetRequests()); n == 0 || n > maxObserve {
		return Result{Refusal: refuseCertificateRequestCountInvalid(n, maxObserve)}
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

// recordRequest records one request, if the certificate waits for one or is renewed.
func (w *entryTxn) recordRequest(r *fsmpb.CertificateRequest) bool {
	old := w.certificateFor(r.GetProject(), r.GetCloud(), r.GetReference(), r.GetGeneration())
	cloud := w.cloudFor(r.GetProject(), r.GetCloud(), r.GetGeneration())
	switch {
	case old == nil, old.GetRemoving(), cloud.GetKey() == nil, cloud.GetGeneration() != r.GetGeneration(), old.GetGeneration() != r.GetGeneration(),
		r.GetRound() != old.GetRound()+1, r.GetName() == "", len(r.GetName()) > maxRequestName,
		old.GetState() != fsmpb.CertificateState_CERTIFICATE_STATE_WANTED && old.GetState() != fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED:
		return false
	}
	row := proto.CloneOf(old)
	row.State, row.Round = fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED, r.GetRound()
	row.RequestName, row.RequestUid = r.GetName(), ""
	w.setWaitReason(row, "", "")
	mustInsert(w.txn, tableCertificates, row)
	w.record("certificate.request", certificatePath(row), fmt.Sprintf("generation %d, round %d: %s", row.GetGeneration(), row.GetRound(), row.GetRequestName()))
	return true
}

func certificatePath(c *fsmpb.Certificate) string {
	return c.GetProject() + "/" + c.GetCloud() + "/" + c.GetReference()
}

// setWaitReason records why a certificate waits.
func (w *entryTxn) setWaitReason(row *fsmpb.Certificate, code, detail string) {
	code, detail = truncate(code), truncate(detail)
	if code != row.GetCode() || row.GetSinceWallMs() == 0 {
		row.SinceWallMs = w.cmd.GetWallMs()
	}
	row.Code, row.Detail = code, detail
}

// discloseKubeconfig records that the caller is about to get the key and certificates of this
// generation. Its value is nil.
func (w *entryTxn) discloseKubeconfig(c *fsmpb.DiscloseKubeconfig) Result {
	o := w.cloud(c.GetProject(), c.GetCloud())
	cloud := w.cloudFor(c.GetProject(), c.GetCloud(), c.GetGeneration())
	switch {
	case o == nil:
		return Result{Refusal: refuseCloudUnknown(c.GetProject(), c.GetCloud())}
	case !IsUp(cloud), cloud.GetGeneration() != c.GetGeneration(), cloud.GetKey() == nil && !LiveChanges(w.meta):
		return Result{Refusal: refuseGenerationOutdated(objectText(o), stateText(cloud), cloud.GetGeneration(), c.GetGeneration())}
	case len(c.GetReferences()) == 0:
		return Result{Refusal: refuseKubeconfigWithoutReference()}
	}
	for _, reference := range c.GetReferences() {
		if row := w.certificateFor(c.GetProject(), c.GetCloud(), reference, c.GetGeneration()); row.GetPem() == "" && row.GetAccountRevision() == 0 {
			return Result{Refusal: refuseCertificateMissing(objectText(o), truncate(reference), c.GetGeneration())}
		}
	}
	detail := fmt.Sprintf("generation %d: %s", c.GetGeneration(), truncateList(c.GetReferences()))
	if len(PlannedSettings(cloud).GetUsers()) > 1 {
		detail = "user " + cloud.GetUser() + ", " + detail
	}
	w.record("kubeconfig.disclose", objectPath(o), detail)
	return Result{}
}
