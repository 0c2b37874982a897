package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// observeCluster records the health of a registered Kubernetes cluster, or how its users log in.
// Its value is nil.
func (w *entryTxn) observeCluster(c *fsmpb.ObserveCluster) Result {
	o := w.object(kindCluster, c.GetProvider(), c.GetCluster())
	if o == nil {
		return Result{Refusal: refuseClusterUnknown(c.GetProvider(), c.GetCluster())}
	}
	next := proto.CloneOf(o)
	k := next.GetCluster()
	if seen, was := c.GetHealth(), k.GetHealth(); seen != nil {
		k.Health = &fsmpb.ClusterHealth{
			Code: truncate(seen.GetCode()), Detail: truncate(seen.GetDetail()), SinceWallMs: was.GetSinceWallMs(),
			Version: truncate(seen.GetVersion()), ExpiresWallMs: seen.GetExpiresWallMs(),
		}
		if was == nil || was.GetCode() != k.GetHealth().GetCode() {
			k.Health.SinceWallMs = w.cmd.GetWallMs()
			w.record("cluster.state", objectPath(o), cmp.Or(k.GetHealth().GetCode(), "ready"))
		}
	}
	if text := UserCredentialText(c.GetUserCredential()); text != "" && c.GetUserCredential() != k.GetUserCredential() {
		k.UserCredential = c.GetUserCredential()
		w.record("cluster.check", objectPath(o), text)
	}
	w.putObject(next)
	return Result{}
}

// UserCredentialText is a kind of credential the way the API writes it, empty if it is unknown.
func UserCredentialText(c fsmpb.UserCredential) string {
	switch c {
	case fsmpb.UserCredential_USER_CREDENTIAL_CERTIFICATE:
		return "certificate"
	case fsmpb.UserCredential_USER_CREDENTIAL_TOKEN:
		return "token"
	default:
		return ""
	}
}

// UserEndpoint is the URL of a Kubernetes cluster in the kubeconfigs of users.
func UserEndpoint(k *fsmpb.KubernetesCluster) string {
	return cmp.Or(k.GetUserEndpoint(), k.GetServer())
}

// keepClusterFields copies what a new kubeconfig does not replace. Its health is unknown.
func (w *entryTxn) keepClusterFields(k, was *fsmpb.KubernetesCluster) {
	k.Uid, k.UserCredential, k.MovedWallMs = was.GetUid(), was.GetUserCredential(), was.GetMovedWallMs()
	if LiveChanges(w.meta) && (k.GetAuthority() != was.GetAuthority() || UserEndpoint(k) != UserEndpoint(was)) {
		k.MovedWallMs = w.cmd.GetWallMs()
	}
}
