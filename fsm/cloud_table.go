package fsm

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

const (
	// indexClusterReferences maps each Kubernetes cluster to the references that logical clouds
	// hold to it.
	indexClusterReferences = "uses"
	// indexCertificatesByCluster has all certificates, by Kubernetes cluster.
	indexCertificatesByCluster = "on"
	// indexOpenCertificates has the certificates with pending work, by Kubernetes cluster.
	indexOpenCertificates = "open"
	// indexRenewalTime has the issued certificates, by the time of their renewal.
	indexRenewalTime = "renew"
)

// The kind of an object is the first byte of its key.
const (
	kindProject byte = iota + 1
	kindProvider
	kindCluster
	kindCloud
	kindReference
	kindPermission
	kindQuota
	kindKeyValues
	kindUserKey // Only the state machine creates objects of this kind.
	kindClusterLabel
	kindClusterKeyValues
	kindController
)

// cloudKinds are the kinds of objects that belong to a logical cloud.
var cloudKinds = []byte{kindReference, kindPermission, kindQuota, kindKeyValues}

// clusterKinds are the kinds of objects that belong to a Kubernetes cluster.
var clusterKinds = []byte{kindClusterLabel, kindClusterKeyValues}

// pathKey builds an index key from names. Each name ends with a zero byte, which no name contains,
// so a search by prefix matches only whole names.
func pathKey(names ...string) []byte {
	var key []byte
	for _, name := range names {
		key = append(append(key, name...), 0)
	}
	return key
}

func kindPath(kind byte, names ...string) []byte { return append([]byte{kind}, pathKey(names...)...) }

// wallTimeKey encodes a wall-clock time so that the bytes sort in order of time. A negative time
// counts as 0.
func wallTimeKey(ms int64) []byte { return orderKey(uint64(max(ms, 0))) }

// objectNames returns the kind of an object and the names that identify it. The kind is 0 for an
// empty object.
func objectNames(o *fsmpb.Object) (byte, []string) {
	switch k := o.GetKind().(type) {
	case *fsmpb.Object_Project:
		return kindProject, []string{k.Project.GetMetadata().GetName()}
	case *fsmpb.Object_Provider:
		return kindProvider, []string{k.Provider.GetMetadata().GetName()}
	case *fsmpb.Object_Cluster:
		return kindCluster, []string{k.Cluster.GetProvider(), k.Cluster.GetMetadata().GetName()}
	case *fsmpb.Object_Cloud:
		return kindCloud, []string{k.Cloud.GetProject(), k.Cloud.GetMetadata().GetName()}
	case *fsmpb.Object_Reference:
		return kindReference, []string{
			k.Reference.GetProject(), k.Reference.GetCloud(), k.Reference.GetMetadata().GetName(),
		}
	case *fsmpb.Object_Permission:
		return kindPermission, []string{
			k.Permission.GetProject(), k.Permission.GetCloud(), k.Permission.GetMetadata().GetName(),
		}
	case *fsmpb.Object_Quota:
		return kindQuota, []string{k.Quota.GetProject(), k.Quota.GetCloud(), k.Quota.GetMetadata().GetName()}
	case *fsmpb.Object_KeyValues:
		return kindKeyValues, []string{
			k.KeyValues.GetProject(), k.KeyValues.GetCloud(), k.KeyValues.GetMetadata().GetName(),
		}
	case *fsmpb.Object_ClusterLabel:
		return kindClusterLabel, []string{
			k.ClusterLabel.GetProvider(), k.ClusterLabel.GetCluster(), k.ClusterLabel.GetMetadata().GetName(),
		}
	case *fsmpb.Object_ClusterKeyValues:
		return kindClusterKeyValues, []string{
			k.ClusterKeyValues.GetProvider(), k.ClusterKeyValues.GetCluster(),
			k.ClusterKeyValues.GetMetadata().GetName(),
		}
	case *fsmpb.Object_Controller:
		return kindController, []string{k.Controller.GetCollection(), k.Controller.GetMetadata().GetName()}
	case *fsmpb.Object_UserKey:
		return kindUserKey, []string{
			k.UserKey.GetProject(), k.UserKey.GetCloud(), generationName(k.UserKey.GetGeneration()),
		}
	}
	return 0, nil
}

func objectKey(o *fsmpb.Object) []byte {
	kind, names := objectNames(o)
	return kindPath(kind, names...)
}

func certificateKey(c *fsmpb.Certificate) []byte {
	if c.GetUserOnly() {
		return pathKey(c.GetProject(), c.GetCloud(), c.GetReference(), generationName(c.GetGeneration()))
	}
	return pathKey(c.GetProject(), c.GetCloud(), c.GetReference())
}

// ciphertextOf returns the ciphertext in an object, or nil if it has none.
func ciphertextOf(o *fsmpb.Object) []byte {
	if c := o.GetCloud(); c != nil {
		return c.GetKey().GetSealed()
	}
	if k := o.GetUserKey(); k != nil {
		return k.GetKey().GetSealed()
	}
	if r := o.GetProvider().GetRsync(); r != nil {
		return r.GetSealed()
	}
	return o.GetCluster().GetSealed()
}

// isOpenCertificate reports whether the leader still has work to do in the Kubernetes cluster that
// c tracks: obtaining a certificate, applying the logical cloud's objects, or removing them.
func isOpenCertificate(c *fsmpb.Certificate) bool {
	if c.GetRemoving() {
		return !c.GetRemoved()
	}
	switch c.GetState() {
	case fsmpb.CertificateState_CERTIFICATE_STATE_WANTED, fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED,
		fsmpb.CertificateState_CERTIFICATE_STATE_APPROVED:
		return true
	case fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED, fsmpb.CertificateState_CERTIFICATE_STATE_DENIED,
		fsmpb.CertificateState_CERTIFICATE_STATE_FAILED,
		fsmpb.CertificateState_CERTIFICATE_STATE_UNSPECIFIED, certificateNotNeeded:
	}
	return c.GetApplied() < c.GetWanted()
}

// isRenewable reports whether the certificate will be renewed when its time comes.
func isRenewable(c *fsmpb.Certificate) bool {
	return !c.GetRemoving() && c.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_ISSUED
}

func (w cloudTxn) object(kind byte, names ...string) *fsmpb.Object {
	return rowByID(w.txn, tableObjects, kindPath(kind, names...))
}

func (w cloudTxn) cloud(project, name string) *fsmpb.Object {
	return w.object(kindCloud, project, name)
}

// putObject stores an object, and updates the count of ciphertexts per data key version.
func (w cloudTxn) putObject(o *fsmpb.Object) {
	old := rowByID(w.txn, tableObjects, objectKey(o))
	w.seal().countCiphertext(ciphertextOf(old), ciphertextOf(o))
	mustInsert(w.txn, tableObjects, o)
}

func (w cloudTxn) dropObject(o *fsmpb.Object) {
	w.seal().countCiphertext(ciphertextOf(o), nil)
	mustDelete(w.txn, tableObjects, o)
}

// objectsUnder iterates over the objects of a kind whose path begins with the given names.
func objectsUnder(txn *memdb.Txn, kind byte, names ...string) iter.Seq[*fsmpb.Object] {
	return rows(txn, tableObjects, indexID, kindPath(kind, names...)...)
}

func certificatesOf(txn *memdb.Txn, project, cloud string) iter.Seq[*fsmpb.Certificate] {
	return rows(txn, tableCertificates, indexID, pathKey(project, cloud)...)
}

func certificatesInCluster(txn *memdb.Txn, index, provider, cluster string) iter.Seq[*fsmpb.Certificate] {
	return rows(txn, tableCertificates, index, pathKey(provider, cluster)...)
}

var kindTexts = map[byte]string{
	kindProject:          "project",
	kindProvider:         "cluster provider",
	kindCluster:          "Kubernetes cluster",
	kindCloud:            "logical cloud",
	kindReference:        "cluster reference",
	kindPermission:       "user permission",
	kindQuota:            "cluster quota",
	kindKeyValues:        "key-values",
	kindUserKey:          "user key",
	kindClusterLabel:     "cluster label",
	kindClusterKeyValues: "cluster key-values",
	kindController:       "controller",
}

// objectAction returns the audit action that creates, changes or deletes an object of this kind.
// A test checks that each one is declared.
func objectAction(kind byte, verb string) auditaction.Action {
	return auditaction.Named(actionNames[kind] + "." + verb)
}

// actionNames maps each kind of object to the name that audit actions use for it, such as "cloud"
// in "cloud.create".
var actionNames = map[byte]string{
	kindProject: "project", kindProvider: "provider", kindCluster: "cluster", kindCloud: "cloud",
	kindReference: "reference", kindPermission: "permission", kindQuota: "quota", kindKeyValues: "key-values",
	kindClusterLabel: "cluster-label", kindClusterKeyValues: "cluster-key-values", kindController: "controller",
}

// objectText returns the kind and the path of an object, such as "logical cloud p/c".
func objectText(o *fsmpb.Object) string {
	kind, names := objectNames(o)
	return kindTexts[kind] + " " + strings.Join(names, "/")
}

func objectPath(o *fsmpb.Object) string {
	_, names := objectNames(o)
	return strings.Join(names, "/")
}

func (w cloudTxn) recordObject(o *fsmpb.Object, verb string) {
	kind, _ := objectNames(o)
	detail := ""
	switch k := o.GetKind().(type) {
	case *fsmpb.Object_Cluster:
		detail = k.Cluster.GetServer()
	case *fsmpb.Object_Cloud:
		detail = cloudText(k.Cloud)
	case *fsmpb.Object_Reference:
		detail = k.Reference.GetProvider() + "/" + k.Reference.GetCluster()
	case *fsmpb.Object_Provider:
		if r := k.Provider.GetRsync(); r != nil {
			detail = "rsync " + r.GetAddress() + listText("etcd", r.GetEtcdEndpoints())
		}
	case *fsmpb.Object_Permission:
		detail = permissionText(k.Permission) + listText("names", k.Permission.GetResourceNames()) +
			subjectsText(k.Permission)
	}
	w.record(objectAction(kind, verb), objectPath(o), detail)
}

func cloudText(c *fsmpb.LogicalCloud) string {
	if c.GetAdmin() {
		return "level 0"
	}
	parts := []string{fmt.Sprintf("namespace %s, user %s%s", c.GetNamespace(), c.GetUser(), subjectsText(c))}
	for _, role := range c.GetClusterRoles() {
		parts = append(parts, "ClusterRole "+role.GetName()+subjectsText(role))
	}
	return strings.Join(parts, "; ")
}

func permissionText(p *fsmpb.UserPermission) string {
	where := "namespace " + p.GetNamespace()
	if p.GetNamespace() == "" {
		where = "all namespaces"
	}
	return fmt.Sprintf("%s of %s in %s", strings.Join(p.GetVerbs(), ","), strings.Join(p.GetResources(), ","), where)
}

type rbacSubjects interface {
	GetUsers() []string
	GetGroups() []string
}

func subjectsText(s rbacSubjects) string {
	return listText("users", s.GetUsers()) + listText("groups", s.GetGroups())
}

func listText(what string, list []string) string {
	if len(list) == 0 {
		return ""
	}
	return ", " + what + " " + truncateList(list)
}

func isClusterReference(o *fsmpb.Object) bool { return o.GetReference() != nil }

func referenceByClusterKey(o *fsmpb.Object) []byte {
	r := o.GetReference()
	return append(pathKey(r.GetProvider(), r.GetCluster()), objectKey(o)...)
}

func objectByDataKeyVersionKey(o *fsmpb.Object) []byte {
	return append(binary.BigEndian.AppendUint32(nil, DataKeyVersion(ciphertextOf(o))), objectKey(o)...)
}

func certificateByClusterKey(c *fsmpb.Certificate) []byte {
	return append(pathKey(c.GetProvider(), c.GetCluster()), certificateKey(c)...)
}
