package fsm

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// FeatureLevel is the highest feature level that this code knows. The cluster's own
// level ([fsmpb.Meta]) is raised to it by a command once the programs of all members
// know it; until then no command that the level brought is accepted, so that a node of
// the version before can read every entry while nodes are upgraded one by one.
//
//   - 0: everything before there were levels.
//   - 1: the running hash and checkpoints; restoring a backup.
//   - 2: audit records have the reason of a refusal with arguments, not its text.
//   - 3: remote signing.
//   - 4: exporting keys; imported keys without a deposit; stake changes; changes of live clouds.
//   - 5: keys in quarantine are waited for; custody and quarantine outlast a release; histories are raised to the proof;
//     pauses; keys that run elsewhere; tokens of pods; front-run keys; what the beacon chain did with a stake change; default
//
// requests and limits
//
//	of clouds; remarks of removals; the former cluster of a changed reference; pools.
const FeatureLevel = 5

// FeatureRefused means that the cluster's feature level is too low for the command.
const FeatureRefused Code = "feature-level"

// checkFeatureLevel returns an error that wraps [ErrUnknownCommand] if this program does not
// support a feature level.
func checkFeatureLevel(level uint32) error {
	if level > FeatureLevel {
		return fmt.Errorf("feature level %d, this program knows %d: %w: upgrade this node", level, FeatureLevel, ErrUnknownCommand)
	}
	return nil
}

// Accepts refuses a command that needs a higher feature level than the cluster has. Proposers
// must check this: in the log it would stop every node of an older version.
func (v *View) Accepts(c *fsmpb.Command) error {
	if v.Meta().GetFeatureLevel() == FeatureLevel {
		return nil
	}
	_, _, row := commandOf(c)
	if level := max(row.level, cloudFieldsLevel(c), poolFieldsLevel(c)); v.Meta().GetFeatureLevel() < level {
		return refuseFeatureLevelLow(level, v.Meta().GetFeatureLevel())
	}
	return nil
}

// raiseFeatureLevel raises the level. A lower or equal one changes nothing.
func (w *entryTxn) raiseFeatureLevel(b *fsmpb.RaiseFeatureLevel) Result {
	if b.GetLevel() <= w.meta.GetFeatureLevel() {
		return Result{}
	}
	w.meta.FeatureLevel = b.GetLevel()
	w.beginRunning()
	w.dueChanged = true
	w.record("feature-level.raise", strconv.FormatUint(uint64(b.GetLevel()), 10), "")
	return Result{}
}

// atLevel reports whether the cluster has at least this feature level.
func (w *entryTxn) atLevel(level uint32) bool { return w.meta.GetFeatureLevel() >= level }

// requireLevel refuses a command below its feature level.
func (w *entryTxn) requireLevel(level uint32) *Refusal {
	if w.atLevel(level) {
		return nil
	}
	return refuseFeatureLevelLow(level, w.meta.GetFeatureLevel())
}

// poolFieldsLevel is the feature level of the fields for pools in commands that are older.
func poolFieldsLevel(c *fsmpb.Command) uint32 {
	if cmp.Or(c.GetAllocate().GetPool(), c.GetAllocateToSigner().GetPool(), c.GetImportKeys().GetPool()) != "" ||
		c.GetAllocateToSigner().GetShrink() || len(c.GetCreateToken().GetToken().GetPools()) > 0 {
		return PoolLevel
	}
	return 0
}
