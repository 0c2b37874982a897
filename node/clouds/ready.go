package clouds

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// IsReady reports whether the kubeconfigs of all users of a cloud work in one Kubernetes cluster,
// as far as the leader has seen. main is the cloud's main progress record (row) for that cluster.
func IsReady(view *fsm.View, main *fsmpb.Certificate, now time.Time) bool {
	ready, all := CountKubeconfigs(view, main, now)
	return ready == all
}

// CountKubeconfigs returns how many users a cloud has, and for how many [IsReadyFor] is true.
func CountKubeconfigs(view *fsm.View, main *fsmpb.Certificate, now time.Time) (ready, all int) {
	users := fsm.PlannedSettings(cloudOf(view, main)).GetUsers()
	for _, u := range users {
		if IsReadyFor(view, main, u, now) {
			ready++
		}
	}
	return ready, len(users)
}

// IsReadyFor is [IsReady] for one user. All code that reports a cloud as ready uses this function.
func IsReadyFor(view *fsm.View, main *fsmpb.Certificate, u *fsmpb.CloudUser, now time.Time) bool {
	cluster := view.KubernetesCluster(main.GetProvider(), main.GetCluster())
	row := view.CertificateFor(main.GetProject(), main.GetCloud(), main.GetReference(), u.GetGeneration())
	getsTokens := row.GetAccountRevision() != 0 && cluster.GetHealth().GetCode() == ""
	hasCertificate := row.GetPem() != "" && now.UnixMilli() < row.GetNotAfterWallMs()
	return HasObjects(main) && AdmitsUsers(cluster) && (getsTokens || hasCertificate)
}

// objectCodes are the reasons for which a cluster does not get a cloud's objects. They cover every
// error that an API server returns once it has accepted Keysteward's credentials, and also a
// missing response.
var objectCodes = []string{
	CodeApplyFailed, CodeForbidden, CodeUnreachable, CodeLabelTaken, CodeNamespaceMissing, CodeNamespaceTerminating,
	CodeNamespaceNotOwned,
}

// HasObjects reports whether a cloud's plan was applied to the cluster of its main row, and no
// repair of drift is failing.
func HasObjects(main *fsmpb.Certificate) bool {
	return !main.GetRemoving() && main.GetApplied() >= main.GetWanted() && !repairFails(main)
}

func repairFails(main *fsmpb.Certificate) bool {
	// While a certificate is requested, the row's code can be about its CSR.
	awaitsNoCertificate := main.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED ||
		main.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_NOT_NEEDED
	return awaitsNoCertificate && slices.Contains(objectCodes, main.GetCode())
}

// AdmitsUsers reports whether users can log in to a cluster. Some problems of a cluster affect only
// Keysteward's own access.
func AdmitsUsers(k *fsmpb.KubernetesCluster) bool {
	code := k.GetHealth().GetCode()
	isFailing := code == CodeUnreachable || code == CodeAuthority || code == CodeLoginFailed
	return !isFailing && !RefusesUsers(k) && !IsUntried(k)
}

// RefusesUsers reports whether a cluster has answered, and the kubeconfigs of users are known to be
// useless there.
func RefusesUsers(k *fsmpb.KubernetesCluster) bool {
	code := k.GetHealth().GetCode()
	return code == CodeOtherCluster || code == CodeLoginRefused
}

// IsUntried reports whether a cluster's address or CA has changed since the leader first reached
// it, and the leader has yet to try the current kubeconfig.
func IsUntried(k *fsmpb.KubernetesCluster) bool {
	return k.GetUid() != "" && k.GetMovedWallMs() != 0 && k.GetHealth() == nil
}
