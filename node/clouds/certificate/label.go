package certificate

import "strconv"

// FieldManager owns the fields that Keysteward applies (server-side apply).
const FieldManager = "keysteward"

// Keysteward sets these labels on the objects that it creates in a cluster. Drift checks select
// objects by them.
const (
	// LabelManagedBy is Kubernetes' common label; its value is ManagedBy.
	LabelManagedBy = "app.kubernetes.io/managed-by"
	// ManagedBy is the value of LabelManagedBy.
	ManagedBy = "keysteward"
	// LabelClusterID is the ID of the Keysteward cluster.
	LabelClusterID = "keysteward.io/cluster-id"
	// LabelCloud is the CloudID of the logical cloud.
	LabelCloud = "keysteward.io/cloud"
	// LabelGeneration is the generation of the logical cloud, in decimal.
	LabelGeneration = "keysteward.io/generation"
	// LabelTeam is on the service account of a team's member. It is the [ObjectName] of the cloud's
	// user that stands for the team. That name contains the user's generation.
	LabelTeam = "keysteward.io/team"
)

// These annotations hold the names that do not fit into labels.
const (
	// AnnotationProject is the name of the project.
	AnnotationProject = "keysteward.io/project"
	// AnnotationCloud is the name of the logical cloud.
	AnnotationCloud = "keysteward.io/logical-cloud"
	// AnnotationReference is the name of the cluster reference.
	AnnotationReference = "keysteward.io/reference"
)

// These annotations of a service account say which person most recently got a token for it.
const (
	// AnnotationSubject is her subject at the OIDC provider.
	AnnotationSubject = "keysteward.io/subject"
	// AnnotationEmail is her email address, which the provider may not have verified.
	AnnotationEmail = "keysteward.io/email"
	// AnnotationLastUsed is the day on which she got the token, in UTC, such as 2006-01-02.
	AnnotationLastUsed = "keysteward.io/last-used"
)

// Owner identifies the logical cloud that a Kubernetes object belongs to, including the cloud's
// generation and the cluster reference. Project, Cloud and Reference are the names that the API
// uses.
type Owner struct {
	ClusterID  string
	Project    string
	Cloud      string
	Reference  string
	Generation uint64
}

// CloudID returns the [CloudID] of the owner's cloud.
func (o Owner) CloudID() string { return CloudID(o.ClusterID, o.Project, o.Cloud) }

// Labels returns the owner's labels in a new map. The cluster ID must be a valid label value.
func (o Owner) Labels() map[string]string {
	return map[string]string{
		LabelManagedBy:  ManagedBy,
		LabelClusterID:  o.ClusterID,
		LabelCloud:      o.CloudID(),
		LabelGeneration: strconv.FormatUint(o.Generation, 10),
	}
}

// Annotations returns the owner's annotations in a new map.
func (o Owner) Annotations() map[string]string {
	return map[string]string{
		AnnotationProject:   o.Project,
		AnnotationCloud:     o.Cloud,
		AnnotationReference: o.Reference,
	}
}

// CommonName returns the [CommonName] of the owner's user.
func (o Owner) CommonName(user string) string {
	return CommonName(o.ClusterID, o.Project, o.Cloud, user, o.Generation)
}

// ObjectName returns the [ObjectName] of one of the owner's objects.
func (o Owner) ObjectName(kind, name string) string {
	return ObjectName(o.CloudID(), o.Generation, kind, name)
}

// RequestName returns the [RequestName] of the owner's CSR. round numbers the attempts to get a
// certificate.
func (o Owner) RequestName(round uint64, random [8]byte) string {
	return RequestName(o.ClusterID, o.Project, o.Cloud, o.Reference, o.Generation, round, random)
}
