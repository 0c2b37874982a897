package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A feature level stands for a set of commands and the rules for applying them. The cluster raises its level once the
// programs of all members support it. Until then it accepts no command of that level, so that a node of the previous version
// can read every entry while the nodes are upgraded one by one. Each constant is named after the most prominent feature of
// its level, and docs/development.md lists them all.
const (
	// baseLevel is the level of a cluster that has never raised it.
	baseLevel = 0
	// RestoreLevel added restores, the running hash and checkpoints.
	RestoreLevel = 1
	// RefusalCodeLevel changed how audit records store a refusal: as a reason with arguments, and no longer as a sentence.
	RefusalCodeLevel = 2
	// SignerLevel added the remote signer.
	SignerLevel = 3
	// ExportLevel added key exports, stake changes and the search for deposits of imported keys. It also lets a logical cloud
	// have several users, and be changed while it is applied.
	ExportLevel = 4
	// PoolLevel added pools, signing pauses and access tokens for pods. It also makes requests wait for quarantined keys
	// instead of causing new deposits.
	PoolLevel = 5
	// SafeguardLevel added pools that ban keystores, the daily limit of exits, and pauses that withhold keystores. For each
	// pod of a shared pool, it also records the pod's group and whether the pod has failed.
	SafeguardLevel = 6
	// GateLevel made restores carry over every block of a key or an account, and replaced their waits by one barrier.
	GateLevel = 7

	// FeatureLevel is the highest level that this program supports.
	FeatureLevel = GateLevel
)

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

// raiseFeatureLevel raises the cluster's feature level. A command with a lower or equal level changes nothing.
func (w *entryTxn) raiseFeatureLevel(b *fsmpb.RaiseFeatureLevel) Result {
	if b.GetLevel() <= w.meta.GetFeatureLevel() {
		return Result{}
	}
	w.meta.FeatureLevel = b.GetLevel()
	w.resetRunningHash()
	w.dueChanged = true
	w.markPausedKeys()
	w.record("feature-level.raise", strconv.FormatUint(uint64(b.GetLevel()), 10), "")
	return Result{}
}

// atLevel reports whether the cluster has at least this feature level.
func (w *entryTxn) atLevel(level uint32) bool { return w.meta.GetFeatureLevel() >= level }

// requireLevel returns a refusal if the cluster is below the feature level.
func (w *entryTxn) requireLevel(level uint32) *Refusal {
	if w.atLevel(level) {
		return nil
	}
	return refuseFeatureLevelLow(level, w.meta.GetFeatureLevel())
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
