package clouds

import (
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func certificateState(s fsmpb.CertificateState) wire.CertificateState {
	return wire.CertificateState(strings.ToLower(strings.TrimPrefix(s.String(), "CERTIFICATE_STATE_")))
}

// isValid reports whether there is a certificate that has not expired.
func isValid(row *fsmpb.Certificate, now time.Time) bool {
	return row.GetPem() != "" && now.Before(time.UnixMilli(row.GetNotAfterWallMs()))
}

// reasonOf returns why the work on a certificate record is waiting or has failed. It returns the
// zero value if nothing is wrong.
func reasonOf(row *fsmpb.Certificate, now time.Time) wire.WaitReason {
	w := wire.WaitReason{Code: row.GetCode(), Message: row.GetDetail(), Since: httpserver.Time(row.GetSinceWallMs())}
	expired := row.GetPem() != "" && !isValid(row, now)
	switch state := certificateState(row.GetState()); {
	case w.Code == "" && row.IsRefused():
		w.Code = string(state)
	case w.Code == "" && expired:
		w.Since = httpserver.Time(row.GetNotAfterWallMs())
		w.Code = "expired"
	case w.Code == "":
		return wire.WaitReason{}
	}
	if w.Message == "" {
		w.Message = stepTexts[wire.CloudStep(w.Code)]
	}
	if expired {
		w.Message = strings.TrimPrefix(w.Message+"; the last certificate expired at "+
			httpserver.Time(row.GetNotAfterWallMs()).Format(time.RFC3339), "; ")
	}
	return w
}

// nextStep returns the next step that a cloud has to complete in one cluster. row is nil if the
// cloud was never applied to that cluster.
func nextStep(k *fsmpb.LogicalCloud, row *fsmpb.Certificate) wire.CloudStep {
	switch {
	case k.GetAdmin() && fsm.IsUp(k):
		return wire.CloudStepReady
	case row == nil && fsm.IsUp(k):
		return wire.CloudStepUpdate
	case row == nil:
		return wire.CloudStepInstantiate
	case row.GetRemoved():
		return wire.CloudStepRemoved
	case row.GetRemoving():
		return wire.CloudStepRemove
	}
	return stepOfRow(k, row)
}

func stepOfRow(k *fsmpb.LogicalCloud, row *fsmpb.Certificate) wire.CloudStep {
	switch row.GetState() {
	case fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED:
		if row.GetRequestUid() != "" {
			return wire.CloudStepApproval
		}
		return wire.CloudStepRequest
	case fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED:
		return wire.CloudStepCertificate
	case fsmpb.CertificateState_CERTIFICATE_STATE_DENIED:
		return wire.CloudStepDenied
	case fsmpb.CertificateState_CERTIFICATE_STATE_FAILED:
		return wire.CloudStepFailed
	case fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED, fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED:
		if row.GetApplied() < row.GetWanted() {
			return wire.CloudStepApply
		}
		return wire.CloudStepReady
	case fsmpb.CertificateState_CERTIFICATE_STATE_WANTED, fsmpb.CertificateState_CERTIFICATE_STATE_UNSPECIFIED:
	}
	if k.GetKey() == nil {
		return wire.CloudStepKey
	}
	return wire.CloudStepRequest
}

// stepTexts describe what a kubeconfig waits for.
var stepTexts = map[wire.CloudStep]string{
	wire.CloudStepKey:         "the leader is generating the cloud's private key",
	wire.CloudStepRequest:     "the leader is creating the CSR in the cluster",
	wire.CloudStepApproval:    "the CSR is not approved yet",
	wire.CloudStepCertificate: "the CSR is approved, but the cluster's signer has not issued the certificate yet",
	wire.CloudStepDenied:      "the CSR was denied",
	wire.CloudStepFailed:      "the cluster's signer failed to issue the certificate",
	wire.CloudStepApply:       "the leader is applying the cloud's objects",
	wire.CloudStepReady:       "the certificate has expired",
}
