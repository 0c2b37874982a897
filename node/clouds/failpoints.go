package clouds

import "github.com/keysteward/keysteward/node/failpoint"

// Fault tests kill, pause or disconnect the leader at these points, each of which lies between two
// steps. The points have no effect in release builds.
const (
	// PointKeyMade is reached after a cloud's private key was generated, and before InstallCloudKey
	// is proposed to store it.
	PointKeyMade failpoint.Name = "cloud-key-made"
	// PointRequestRecorded is reached when the name of a CSR is recorded, and the CSR is not
	// created yet.
	PointRequestRecorded failpoint.Name = "request-recorded"
	// PointRequestCreated is reached when the CSR exists, and is not approved yet.
	PointRequestCreated failpoint.Name = "request-created"
	// PointRequestApproved is reached when the CSR is approved, and this is not recorded yet.
	PointRequestApproved failpoint.Name = "request-approved"
	// PointCertificateSeen is reached after the issued certificate was checked, and before it is
	// proposed to Raft (KIND_ISSUED).
	PointCertificateSeen failpoint.Name = "certificate-seen"
	// PointCertificateStored is reached after the certificate was stored in the replicated state
	// (KIND_ISSUED).
	PointCertificateStored failpoint.Name = "certificate-stored"
	// PointObjectsApplied is reached after the cloud's objects were applied in Kubernetes, and
	// before that result is proposed to Raft (KIND_APPLIED).
	PointObjectsApplied failpoint.Name = "objects-applied"
	// PointCloudRemoved is reached after the cloud's objects were deleted from Kubernetes, and
	// before that result is proposed to Raft (KIND_REMOVED).
	PointCloudRemoved failpoint.Name = "cloud-removed"
)

// Failpoints lists the points that are reached whenever a cloud is instantiated, in the order of
// the steps that issue its certificate. Objects are applied concurrently with those steps, so
// PointObjectsApplied may be reached earlier.
func Failpoints() []failpoint.Name {
	return []failpoint.Name{
		PointKeyMade, PointRequestRecorded, PointRequestCreated, PointRequestApproved,
		PointCertificateSeen, PointCertificateStored, PointObjectsApplied,
	}
}

// RemovalFailpoints lists the points that a terminated cloud reaches.
func RemovalFailpoints() []failpoint.Name { return []failpoint.Name{PointCloudRemoved} }
