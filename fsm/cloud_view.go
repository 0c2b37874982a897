package fsm

import (
	"iter"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (v *View) object(kind byte, names ...string) *fsmpb.Object {
	return rowByID(v.txn, tableObjects, kindPath(kind, names...))
}

// objectsOfKind iterates over the objects of a kind in the order of their names. It converts each
// object with the function get.
func objectsOfKind[T any](v *View, get func(*fsmpb.Object) T, kind byte, names ...string) iter.Seq[T] {
	return func(yield func(T) bool) {
		for o := range objectsUnder(v.txn, kind, names...) {
			if !yield(get(o)) {
				return
			}
		}
	}
}

// Project returns the project with the name, or nil if there is none.
func (v *View) Project(name string) *fsmpb.Project { return v.object(kindProject, name).GetProject() }

// Projects iterates over all projects by name.
func (v *View) Projects() iter.Seq[*fsmpb.Project] {
	return objectsOfKind(v, (*fsmpb.Object).GetProject, kindProject)
}

// ClusterProvider returns the provider with the name, or nil if there is none.
func (v *View) ClusterProvider(name string) *fsmpb.ClusterProvider {
	return v.object(kindProvider, name).GetProvider()
}

// ClusterProviders iterates over all cluster providers by name.
func (v *View) ClusterProviders() iter.Seq[*fsmpb.ClusterProvider] {
	return objectsOfKind(v, (*fsmpb.Object).GetProvider, kindProvider)
}

// KubernetesCluster returns the cluster of a provider, or nil if there is none.
func (v *View) KubernetesCluster(provider, name string) *fsmpb.KubernetesCluster {
	return v.object(kindCluster, provider, name).GetCluster()
}

// RegisteredAt returns when a Kubernetes cluster was registered, in milliseconds since 1970.
func (v *View) RegisteredAt(provider, name string) int64 {
	return v.object(kindCluster, provider, name).GetCreatedWallMs()
}

// KubernetesClusters iterates over the clusters of a provider by name.
func (v *View) KubernetesClusters(provider string) iter.Seq[*fsmpb.KubernetesCluster] {
	return objectsOfKind(v, (*fsmpb.Object).GetCluster, kindCluster, provider)
}

// AllKubernetesClusters iterates over the clusters of all providers.
func (v *View) AllKubernetesClusters() iter.Seq[*fsmpb.KubernetesCluster] {
	return objectsOfKind(v, (*fsmpb.Object).GetCluster, kindCluster)
}

// ClusterLabel returns a label of a Kubernetes cluster, or nil.
func (v *View) ClusterLabel(provider, cluster, name string) *fsmpb.ClusterLabel {
	return v.object(kindClusterLabel, provider, cluster, name).GetClusterLabel()
}

// ClusterLabels iterates over the labels of a Kubernetes cluster by name.
func (v *View) ClusterLabels(provider, cluster string) iter.Seq[*fsmpb.ClusterLabel] {
	return objectsOfKind(v, (*fsmpb.Object).GetClusterLabel, kindClusterLabel, provider, cluster)
}

// ClusterKeyValues returns key-values of a Kubernetes cluster, or nil.
func (v *View) ClusterKeyValues(provider, cluster, name string) *fsmpb.ClusterKeyValues {
	return v.object(kindClusterKeyValues, provider, cluster, name).GetClusterKeyValues()
}

// AllClusterKeyValues iterates over the key-values of a Kubernetes cluster by name.
func (v *View) AllClusterKeyValues(provider, cluster string) iter.Seq[*fsmpb.ClusterKeyValues] {
	return objectsOfKind(v, (*fsmpb.Object).GetClusterKeyValues, kindClusterKeyValues, provider, cluster)
}

// Controller returns the registration of an EMCO controller service, or nil if there is none. The
// configuration files of the orchestrator EMCO register such services. Keysteward stores the
// registrations but does not use them.
func (v *View) Controller(collection, name string) *fsmpb.Controller {
	return v.object(kindController, collection, name).GetController()
}

// Controllers iterates over the registered EMCO services (see [View.Controller]) in one API
// collection, ordered by name.
func (v *View) Controllers(collection string) iter.Seq[*fsmpb.Controller] {
	return objectsOfKind(v, (*fsmpb.Object).GetController, kindController, collection)
}

// CloudCreatedAt returns when a logical cloud was created, in milliseconds since 1970.
func (v *View) CloudCreatedAt(project, name string) int64 {
	return v.object(kindCloud, project, name).GetCreatedWallMs()
}

// Cloud returns the logical cloud of a project, or nil if there is none.
func (v *View) Cloud(project, name string) *fsmpb.LogicalCloud {
	return v.object(kindCloud, project, name).GetCloud()
}

// Clouds iterates over the logical clouds of a project by name.
func (v *View) Clouds(project string) iter.Seq[*fsmpb.LogicalCloud] {
	return objectsOfKind(v, (*fsmpb.Object).GetCloud, kindCloud, project)
}

// AllClouds iterates over the logical clouds of all projects.
func (v *View) AllClouds() iter.Seq[*fsmpb.LogicalCloud] {
	return objectsOfKind(v, (*fsmpb.Object).GetCloud, kindCloud)
}

// ClusterReference returns the named link from a logical cloud to a Kubernetes cluster, or nil if
// there is none.
func (v *View) ClusterReference(project, cloud, name string) *fsmpb.ClusterReference {
	return v.object(kindReference, project, cloud, name).GetReference()
}

// ClusterReferences iterates over a logical cloud's links to Kubernetes clusters, by name.
func (v *View) ClusterReferences(project, cloud string) iter.Seq[*fsmpb.ClusterReference] {
	return objectsOfKind(v, (*fsmpb.Object).GetReference, kindReference, project, cloud)
}

// UserPermission returns a permission of a cloud, or nil if there is none.
func (v *View) UserPermission(project, cloud, name string) *fsmpb.UserPermission {
	return v.object(kindPermission, project, cloud, name).GetPermission()
}

// UserPermissions iterates over the permissions of a cloud by name.
func (v *View) UserPermissions(project, cloud string) iter.Seq[*fsmpb.UserPermission] {
	return objectsOfKind(v, (*fsmpb.Object).GetPermission, kindPermission, project, cloud)
}

// ClusterQuota returns a quota of a cloud, or nil if there is none.
func (v *View) ClusterQuota(project, cloud, name string) *fsmpb.ClusterQuota {
	return v.object(kindQuota, project, cloud, name).GetQuota()
}

// ClusterQuotas iterates over the quotas of a cloud by name.
func (v *View) ClusterQuotas(project, cloud string) iter.Seq[*fsmpb.ClusterQuota] {
	return objectsOfKind(v, (*fsmpb.Object).GetQuota, kindQuota, project, cloud)
}

// KeyValues returns the key-values of a cloud that have the name, or nil if there are none.
func (v *View) KeyValues(project, cloud, name string) *fsmpb.KeyValues {
	return v.object(kindKeyValues, project, cloud, name).GetKeyValues()
}

// AllKeyValues iterates over the key-values of a cloud by name.
func (v *View) AllKeyValues(project, cloud string) iter.Seq[*fsmpb.KeyValues] {
	return objectsOfKind(v, (*fsmpb.Object).GetKeyValues, kindKeyValues, project, cloud)
}

// Certificate returns a cloud's main certificate row for one cluster reference, or nil if there is
// none. The main row shows how far the cloud has been applied to that Kubernetes cluster.
func (v *View) Certificate(project, cloud, reference string) *fsmpb.Certificate {
	return rowByID(v.txn, tableCertificates, pathKey(project, cloud, reference))
}

// Certificates iterates over a cloud's main certificate rows, one for each cluster reference.
// [View.CertificateFor] returns the rows of additional users.
func (v *View) Certificates(project, cloud string) iter.Seq[*fsmpb.Certificate] {
	return func(yield func(*fsmpb.Certificate) bool) {
		for row := range certificatesOf(v.txn, project, cloud) {
			if !row.GetUserOnly() && !yield(row) {
				return
			}
		}
	}
}

// CertificatesOn iterates over all certificate rows for a Kubernetes cluster, ordered by project,
// cloud and reference. It includes the rows of additional users, and the remaining rows of clouds
// that were removed from that cluster.
func (v *View) CertificatesOn(provider, cluster string) iter.Seq[*fsmpb.Certificate] {
	return certificatesInCluster(v.txn, indexCertificatesByCluster, provider, cluster)
}

// OpenCertificates iterates over a Kubernetes cluster's certificate rows for which the leader has
// pending work. An upcoming renewal does not count as pending work.
func (v *View) OpenCertificates(provider, cluster string) iter.Seq[*fsmpb.Certificate] {
	return certificatesInCluster(v.txn, indexOpenCertificates, provider, cluster)
}

// AllOpenCertificates iterates over all certificate rows for which the leader has pending work,
// ordered by Kubernetes cluster.
func (v *View) AllOpenCertificates() iter.Seq[*fsmpb.Certificate] {
	return rows(v.txn, tableCertificates, indexOpenCertificates)
}

// Renewals iterates over the issued certificates in the order in which they must be renewed.
func (v *View) Renewals() iter.Seq[*fsmpb.Certificate] {
	return rows(v.txn, tableCertificates, indexRenewalTime)
}

// WatchClouds watches the objects and certificates of all logical clouds.
func (v *View) WatchClouds() Changes { return v.watch(tableObjects, tableCertificates) }

// ObjectsEncryptedBelow iterates over the objects, such as Kubernetes clusters and logical clouds,
// whose secret is encrypted with an old data key. A data key is old if its version is lower than
// the argument term.
func (v *View) ObjectsEncryptedBelow(term uint32) iter.Seq[*fsmpb.Object] {
	return func(yield func(*fsmpb.Object) bool) {
		for o := range rows(v.txn, tableObjects, indexDataKeyVersion) {
			if DataKeyVersion(ciphertextOf(o)) >= term || !yield(o) {
				return
			}
		}
	}
}
