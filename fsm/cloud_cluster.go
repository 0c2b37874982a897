package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// identifyCluster records the UID of a registered Kubernetes cluster. The UID cannot change while
// logical clouds are applied to that cluster, unless the command moves those clouds to the cluster
// with the new UID.
func (w cloudTxn) identifyCluster(c *fsmpb.IdentifyCluster) Result {
	o := w.object(kindCluster, c.GetProvider(), c.GetCluster())
	switch was := o.GetCluster().GetUid(); {
	case o == nil:
		return Result{Refusal: refuseClusterUnknown(c.GetProvider(), c.GetCluster())}
	case c.GetUid() == "" || len(c.GetUid()) > maxName:
		return Result{Refusal: refuseUIDInvalid(len(c.GetUid()))}
	case was == c.GetUid():
		return Result{}
	case c.GetMoveClouds():
		return w.moveClouds(o, c)
	case was != "" && w.hasClouds(c.GetProvider(), c.GetCluster()):
		return Result{Refusal: refuseClusterDiffers(objectText(o), was, c.GetUid())}
	}
	next := proto.CloneOf(o)
	next.GetCluster().Uid = c.GetUid()
	w.putObject(next)
	w.record(auditaction.ClusterIdentify, objectPath(o), c.GetUid())
	return Result{}
}

// hasClouds reports whether a Kubernetes cluster has, or may have, objects of a logical cloud. A
// Certificate row exists for each cloud in each of its clusters, and records their removal.
func (w cloudTxn) hasClouds(provider, cluster string) bool {
	for row := range certificatesInCluster(w.txn, indexCertificatesByCluster, provider, cluster) {
		if !row.GetRemoved() {
			return true
		}
	}
	return false
}

// registrationsOfSameCluster returns all registrations of the same Kubernetes cluster, starting
// with the given one.
func (w cloudTxn) registrationsOfSameCluster(provider, cluster string) []*fsmpb.KubernetesCluster {
	registration := w.object(kindCluster, provider, cluster).GetCluster()
	list := []*fsmpb.KubernetesCluster{registration}
	for o := range objectsUnder(w.txn, kindCluster) {
		k := o.GetCluster()
		if k != registration && registration.GetUid() != "" && k.GetUid() == registration.GetUid() {
			list = append(list, k)
		}
	}
	return list
}

// observeCluster records the health of a registered Kubernetes cluster, or how its users log in.
func (w cloudTxn) observeCluster(c *fsmpb.ObserveCluster) Result {
	o := w.object(kindCluster, c.GetProvider(), c.GetCluster())
	if o == nil {
		return Result{Refusal: refuseClusterUnknown(c.GetProvider(), c.GetCluster())}
	}
	next := proto.CloneOf(o)
	k := next.GetCluster()
	seen := c.GetHealth()
	was := k.GetHealth()
	if seen != nil {
		k.Health = &fsmpb.ClusterHealth{
			Code: truncate(seen.GetCode()), Detail: truncate(seen.GetDetail()), SinceWallMs: was.GetSinceWallMs(),
			Version: truncate(seen.GetVersion()), ExpiresWallMs: seen.GetExpiresWallMs(),
		}
		if was == nil || was.GetCode() != k.GetHealth().GetCode() {
			k.Health.SinceWallMs = w.cmd.GetWallMs()
			w.record(auditaction.ClusterState, objectPath(o), cmp.Or(k.GetHealth().GetCode(), "ready"))
		}
	}
	if text := UserCredentialText(c.GetUserCredential()); text != "" && c.GetUserCredential() != k.GetUserCredential() {
		k.UserCredential = c.GetUserCredential()
		w.record(auditaction.ClusterCheck, objectPath(o), text)
	}
	w.putObject(next)
	return Result{}
}

// UserCredentialText returns a kind of credential as the API spells it, or the empty string for an
// unknown kind.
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

// UserEndpoint returns the URL of a Kubernetes cluster that is written into users' kubeconfigs.
func UserEndpoint(k *fsmpb.KubernetesCluster) string {
	return cmp.Or(k.GetUserEndpoint(), k.GetServer())
}

// keepClusterFields copies the fields that stay valid from a Kubernetes cluster's old registration
// (was) to its replacement (k). It does not copy the health, because the new kubeconfig has not
// been tried yet. If the CA or the users' URL changes, it records the time of that change.
func (w cloudTxn) keepClusterFields(k, was *fsmpb.KubernetesCluster) {
	k.Uid = was.GetUid()
	k.UserCredential = was.GetUserCredential()
	k.MovedWallMs = was.GetMovedWallMs()
	k.KeptNamespaces = was.GetKeptNamespaces()
	k.KeptUnknownUpTo = was.GetKeptUnknownUpTo()
	if LiveChanges(w.meta) && (k.GetAuthority() != was.GetAuthority() || UserEndpoint(k) != UserEndpoint(was)) {
		k.MovedWallMs = w.cmd.GetWallMs()
	}
}

// checkRsync validates the fields that configure two services of the multi-cluster orchestrator
// EMCO: rsync, which deploys objects to Kubernetes clusters, and monitor, which reports their
// status. A provider cannot switch to rsync while it has clusters. Objects that were applied
// directly to those clusters would otherwise never be removed.
func (w cloudTxn) checkRsync(c *fsmpb.PutObject) *Refusal {
	o := c.GetObject()
	rsync := o.GetProvider().GetRsync()
	if rsync == nil && !o.GetCluster().GetMonitor() {
		return nil
	}
	if refusal := w.requireLevel(ExportLevel); refusal != nil || rsync == nil {
		return refusal
	}
	name := o.GetProvider().GetMetadata().GetName()
	if c.GetReplace() && w.object(kindProvider, name).GetProvider().GetRsync() == nil {
		for range objectsUnder(w.txn, kindCluster, name) {
			return refuseProviderHasClusters(name)
		}
	}
	return w.seal().checkCiphertext(rsync.GetSealed())
}

// keepRsync carries a provider's rsync connection over from the old object if the new object has
// none. Clients cannot read the connection, so they cannot include it in an update.
func keepRsync(old, requested *fsmpb.Object) {
	if p := requested.GetProvider(); p != nil && p.GetRsync() == nil {
		p.Rsync = old.GetProvider().GetRsync()
	}
}

// storeReencryptedProvider replaces the ciphertext of a provider's connection to rsync.
func (w cloudTxn) storeReencryptedProvider(r *fsmpb.Resealed, same func([]byte) bool) bool {
	o := proto.CloneOf(w.object(kindProvider, r.GetProvider()))
	if !same(ciphertextOf(o)) {
		return false
	}
	o.GetProvider().Rsync.Sealed = r.GetSealed()
	w.putObject(o)
	return true
}
