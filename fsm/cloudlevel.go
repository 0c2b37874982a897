package fsm

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	liveChangesLevel = 4
	// cloudDefaultsLevel brought default requests and limits, remarks of removals, and rows for the
	// former cluster of a changed reference.
	cloudDefaultsLevel = 5
)

// LiveChanges reports whether the feature level allows to change users, labels and references of
// live clouds, and to record the health of Kubernetes clusters.
func LiveChanges(m *fsmpb.Meta) bool { return m.GetFeatureLevel() >= liveChangesLevel }

// cloudFieldsLevel is the feature level that the fields of an older command need.
func cloudFieldsLevel(cmd *fsmpb.Command) uint32 {
	o := cmd.GetPutObject().GetObject()
	c, p := o.GetCloud(), o.GetPermission()
	if len(c.GetDefaultRequests())+len(c.GetDefaultLimits()) > 0 {
		return cloudDefaultsLevel
	}
	set := len(c.GetUsers()) + len(c.GetGroups()) + len(c.GetClusterRoles()) +
		len(p.GetResourceNames()) + len(p.GetUsers()) + len(p.GetGroups()) + len(o.GetCluster().GetUserEndpoint())
	if set > 0 || isForEMCO(cmd) || slices.ContainsFunc(cmd.GetObserveCertificates().GetObservations(), func(o *fsmpb.CertificateObservation) bool {
		return o.GetKind() == fsmpb.CertificateObservation_KIND_REJECTED || o.GetRenewWallMs() != 0 || len(o.GetRemarks()) > 0
	}) {
		return liveChangesLevel
	}
	return 0
}

// isForEMCO reports whether a command has kinds, fields or actions that serve EMCO's users.
func isForEMCO(cmd *fsmpb.Command) bool {
	o := cmp.Or(cmd.GetPutObject().GetObject(), cmd.GetDeleteObject().GetObject())
	return o.GetClusterLabel() != nil || o.GetClusterKeyValues() != nil || o.GetController() != nil ||
		o.GetProvider().GetRsync() != nil || o.GetCluster().GetMonitor() ||
		o.GetCloud().GetAdmin() || cmd.GetActOnCloud().GetAction() == fsmpb.ActOnCloud_ACTION_STOP
}
