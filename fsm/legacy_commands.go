package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// This file keeps commands and fields out of a cluster whose feature level is too low for them.

// Accepts returns an error for a command that needs a higher feature level than the cluster has.
// Proposers must call it, because such a command in the log would stop every node of an older
// version.
func (v *View) Accepts(c *fsmpb.Command) error {
	if v.Meta().GetFeatureLevel() == FeatureLevel {
		return nil
	}
	_, _, row := commandOf(c)
	if level := max(row.level, fieldsLevel(c)); v.Meta().GetFeatureLevel() < level {
		return refuseFeatureLevelLow(level, v.Meta().GetFeatureLevel())
	}
	return nil
}

// requireLevelOf refuses a command that needs a higher feature level than the cluster has.
//
// The refusal names a level that is missing. That text enters a hash on which all members must
// agree, even those that run older versions. So the order of the checks must not change:
// RestoreLevel, then SignerLevel, then the command's own, higher level. ObserveCluster skips the
// first two checks.
func (w *entryTxn) requireLevelOf(c *fsmpb.Command, row commandRow) *Refusal {
	if w.meta.GetFeatureLevel() == FeatureLevel {
		return nil
	}
	for _, level := range [...]uint32{RestoreLevel, SignerLevel} {
		if level < row.level && w.meta.GetFeatureLevel() < level && c.GetObserveCluster() == nil {
			return w.requireLevel(level)
		}
	}
	// The fields of earlier levels are left to their handlers, which ignore some of them and refuse
	// others.
	if level := fieldsLevel(c); level >= SafeguardLevel {
		return w.requireLevel(max(row.level, level))
	}
	return w.requireLevel(row.level)
}

// requireLevel returns a refusal if the cluster is below the feature level.
func (w *entryTxn) requireLevel(level uint32) *Refusal {
	if w.meta.GetFeatureLevel() >= level {
		return nil
	}
	return refuseFeatureLevelLow(level, w.meta.GetFeatureLevel())
}

// recordsOfExits returns substitutes for an AllowExits command, which the cluster does not know
// before the rule [exitsAreLimited]. The substitutes only write audit records.
func recordsOfExits(c *fsmpb.AllowExits) []*fsmpb.Command {
	var commands []*fsmpb.Command
	for _, exit := range c.GetExits() {
		record := &fsmpb.RecordAct{Action: ExitAction, Object: hexName(exit.GetPubkey()), Detail: exit.GetDetail()}
		commands = append(commands, fsmpb.NewCommand(record))
	}
	return commands
}
