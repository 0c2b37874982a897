package clouds

import "github.com/keysteward/keysteward/node/failpoint"

// At these points between two steps, fault tests kill, pause or disconnect the leader. The points have no effect in release
// builds.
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

// Failpoints lists the points that every instantiated cloud reaches, in the order in which its certificate passes them.
// Objects are applied concurrently, so PointObjectsApplied may be reached earlier.
func Failpoints() []failpoint.Name {
	return []failpoint.Name{
		PointKeyMade, PointRequestRecorded, PointRequestCreated, PointRequestApproved,
		PointCertificateSeen, PointCertificateStored, PointObjectsApplied,
	}
}

// RemovalFailpoints lists the points that a terminated cloud reaches.
func RemovalFailpoints() []failpoint.Name { return []failpoint.Name{PointCloudRemoved} }
