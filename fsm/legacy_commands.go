package fsm

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file keeps commands and fields out of a cluster whose feature level is too low for them.

// Accepts returns an error for a command that needs a higher feature level than the cluster has. Proposers must call it,
// because such a command in the log would stop every node of an older version.
func (v *View) Accepts(c *fsmpb.Command) error {
	if v.Meta().GetFeatureLevel() == FeatureLevel {
		return nil
	}
	_, _, row := commandOf(c)
	if level := max(row.level, cloudFieldsLevel(c), poolFieldsLevel(c), safeguardFieldsLevel(c)); v.Meta().GetFeatureLevel() < level {
		return refuseFeatureLevelLow(level, v.Meta().GetFeatureLevel())
	}
	return nil
}

// requireLevelOf refuses a command that needs a higher feature level than the cluster has.
//
// The refusal names a level that is missing. That text enters a hash on which all members must agree, even those that run older
// versions. So the order of the checks must not change: RestoreLevel, then SignerLevel, then the command's own, higher level.
// ObserveCluster skips the first two checks.
func (w *entryTxn) requireLevelOf(c *fsmpb.Command, row commandRow) *Refusal {
	for _, level := range [...]uint32{RestoreLevel, SignerLevel} {
		if level < row.level && w.meta.GetFeatureLevel() < level && c.GetObserveCluster() == nil {
			return w.requireLevel(level)
		}
	}
	return w.requireLevel(max(row.level, safeguardFieldsLevel(c)))
}

// requireLevel returns a refusal if the cluster is below the feature level.
func (w *entryTxn) requireLevel(level uint32) *Refusal {
	if w.meta.GetFeatureLevel() >= level {
		return nil
	}
	return refuseFeatureLevelLow(level, w.meta.GetFeatureLevel())
}

// cloudFieldsLevel returns the feature level that a command needs, based on which fields for logical clouds it sets.
func cloudFieldsLevel(cmd *fsmpb.Command) uint32 {
	o := cmd.GetPutObject().GetObject()
	c := o.GetCloud()
	p := o.GetPermission()
	if len(c.GetDefaultRequests())+len(c.GetDefaultLimits()) > 0 {
		return PoolLevel
	}
	set := len(c.GetUsers()) + len(c.GetGroups()) + len(c.GetClusterRoles()) +
		len(p.GetResourceNames()) + len(p.GetUsers()) + len(p.GetGroups()) + len(o.GetCluster().GetUserEndpoint())
	if set > 0 || isForEMCO(cmd) || slices.ContainsFunc(cmd.GetObserveCertificates().GetObservations(),
		func(o *fsmpb.CertificateObservation) bool {
			return o.GetKind() == fsmpb.CertificateObservation_KIND_REJECTED || o.GetRenewWallMs() != 0 || len(o.GetRemarks()) > 0
		}) {
		return ExportLevel
	}
	return baseLevel
}

// poolFieldsLevel returns [PoolLevel] if a command that predates pools sets one of its pool fields.
func poolFieldsLevel(c *fsmpb.Command) uint32 {
	if cmp.Or(c.GetAllocate().GetPool(), c.GetAllocateToSigner().GetPool(), c.GetImportKeys().GetPool()) != "" ||
		c.GetAllocateToSigner().GetShrink() || len(c.GetCreateToken().GetToken().GetPools()) > 0 {
		return PoolLevel
	}
	return baseLevel
}

// safeguardFieldsLevel returns [SafeguardLevel] if the command sets a field that was added at that level. An older program
// would ignore such a field.
func safeguardFieldsLevel(c *fsmpb.Command) uint32 {
	limitedToPool := func(t *fsmpb.PauseTarget) bool { return t.GetPool() != "" }
	pool := c.GetPutPool().GetSettings()
	pod := c.GetSetPoolPod().GetPod()
	if pool.GetNoKeystores() || len(pool.GetGroups()) > 0 || pool.GetGraffiti() != "" ||
		pod.GetWork() != fsmpb.PoolPod_WORK_UNSPECIFIED || pod.GetGroup() != "" || c.GetPlanStakeChange().GetMaxExitsPerDay() > 0 ||
		slices.ContainsFunc(c.GetPauseSigning().GetTargets(), limitedToPool) ||
		slices.ContainsFunc(c.GetResumeSigning().GetTargets(), limitedToPool) {
		return SafeguardLevel
	}
	return baseLevel
}

// recordsOfExits stands in for a command that the cluster does not know before [exitsAreLimited]. It only writes audit records.
func recordsOfExits(c *fsmpb.AllowExits) []*fsmpb.Command {
	var commands []*fsmpb.Command
	for _, exit := range c.GetExits() {
		record := &fsmpb.RecordAct{Action: ExitAction, Object: hexName(exit.GetPubkey()), Detail: exit.GetDetail()}
		commands = append(commands, &fsmpb.Command{Body: &fsmpb.Command_RecordAct{RecordAct: record}})
	}
	return commands
}

// isForEMCO reports whether a command uses a kind, field or action that exists for compatibility with EMCO.
func isForEMCO(cmd *fsmpb.Command) bool {
	o := cmp.Or(cmd.GetPutObject().GetObject(), cmd.GetDeleteObject().GetObject())
	return o.GetClusterLabel() != nil || o.GetClusterKeyValues() != nil || o.GetController() != nil ||
		o.GetProvider().GetRsync() != nil || o.GetCluster().GetMonitor() ||
		o.GetCloud().GetAdmin() || cmd.GetActOnCloud().GetAction() == fsmpb.ActOnCloud_ACTION_STOP
}
