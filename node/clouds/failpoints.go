package clouds

import "github.com/keysteward/keysteward/node/failpoint"

// Points between two steps at which fault tests kill, pause or disconnect the leader. They have no
// effect in release builds.
const (
	// PointKeyMade: a key was generated, and InstallCloudKey is not proposed yet.
	PointKeyMade failpoint.Name = "cloud-key-made"
	// PointRequestRecorded: the name of a CSR is recorded, and the CSR is not created yet.
	PointRequestRecorded failpoint.Name = "request-recorded"
	// PointRequestCreated: the CSR exists, and is not approved yet.
	PointRequestCreated failpoint.Name = "request-created"
	// PointRequestApproved: the CSR is approved, and this is not recorded yet.
	PointRequestApproved failpoint.Name = "request-approved"
	// PointCertificateSeen: the certificate was checked, and KIND_ISSUED is not proposed yet.
	PointCertificateSeen failpoint.Name = "certificate-seen"
	// PointCertificateStored: KIND_ISSUED was applied.
	PointCertificateStored failpoint.Name = "certificate-stored"
	// PointObjectsApplied: the objects are applied, and KIND_APPLIED is not proposed yet.
	PointObjectsApplied failpoint.Name = "objects-applied"
	// PointCloudRemoved: everything is deleted, and KIND_REMOVED is not proposed yet.
	PointCloudRemoved failpoint.Name = "cloud-removed"
)

// Failpoints lists the points that every instantiated cloud reaches, in the order of its
// certificate; objects are applied concurrently.
func Failpoints() []failpoint.Name {
	return []failpoint.Name{
		PointKeyMade, PointRequestRecorded, PointRequestCreated, PointRequestApproved,
		PointCertificateSeen, PointCertificateStored, PointObjectsApplied,
	}
}

// RemovalFailpoints lists the points that a terminated cloud reaches.
func RemovalFailpoints() []failpoint.Name { return []failpoint.Name{PointCloudRemoved} }
