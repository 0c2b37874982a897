package clouds

import "github.com/keysteward/keysteward/node/failpoint"

// Fault tests kill, pause or disconnect the leader at these points, each of which lies between two steps. The points have no
// effect in release builds.
const (
	// PointKeyMade is reached when a key was generated, and InstallCloudKey is not proposed yet.
	PointKeyMade failpoint.Name = "cloud-key-made"
	// PointRequestRecorded is reached when the name of a CSR is recorded, and the CSR is not created yet.
	PointRequestRecorded failpoint.Name = "request-recorded"
	// PointRequestCreated is reached when the CSR exists, and is not approved yet.
	PointRequestCreated failpoint.Name = "request-created"
	// PointRequestApproved is reached when the CSR is approved, and this is not recorded yet.
	PointRequestApproved failpoint.Name = "request-approved"
	// PointCertificateSeen is reached when the certificate was checked, and KIND_ISSUED is not proposed yet.
	PointCertificateSeen failpoint.Name = "certificate-seen"
	// PointCertificateStored is reached when KIND_ISSUED was applied.
	PointCertificateStored failpoint.Name = "certificate-stored"
	// PointObjectsApplied is reached when the objects are applied, and KIND_APPLIED is not proposed yet.
	PointObjectsApplied failpoint.Name = "objects-applied"
	// PointCloudRemoved is reached when everything is deleted, and KIND_REMOVED is not proposed yet.
	PointCloudRemoved failpoint.Name = "cloud-removed"
)

// Failpoints lists the points that are reached whenever a cloud is instantiated, in the order of the steps that issue its
// certificate. Objects are applied concurrently with those steps, so PointObjectsApplied may be reached earlier.
func Failpoints() []failpoint.Name {
	return []failpoint.Name{
		PointKeyMade, PointRequestRecorded, PointRequestCreated, PointRequestApproved,
		PointCertificateSeen, PointCertificateStored, PointObjectsApplied,
	}
}

// RemovalFailpoints lists the points that a terminated cloud reaches.
func RemovalFailpoints() []failpoint.Name { return []failpoint.Name{PointCloudRemoved} }
