package overview

import (
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// judgedObject is the health of a pool, pod or key, with what the verdict needs beyond it.
type judgedObject struct {
	wire.ObjectHealth

	// onDuty counts its keys, apart from those that are known to have no duties.
	onDuty int
	// isChance is set if only a single lost attestation keeps it from working.
	isChance bool
}

// validatorConcern returns a headline if one of the caller's objects does not work. A shared pool
// stands for its pods, whose twins can make up for them. A caller who does not see the pool has
// only her pods to go by.
func (e *healthEvaluator) validatorConcern(objects []judgedObject) (concern string) {
	for _, o := range objects {
		isPod := o.Kind == wire.ObjectKindPod
		hasRow := isPod != o.Shared
		switch rank := o.Health.State.Rank(); {
		case rank > wire.HealthStatePaused.Rank(), o.isChance:
		case !hasRow && e.caller.HasPool(holderOfObject(o.ObjectHealth).Pool):
		case o.Health.State == wire.HealthStatePaused:
			if concern == "" {
				concern = "Signing is paused"
			}
		case hasRow:
			return "Not all validators work"
		default:
			concern = "Not all pods work"
		}
	}
	return concern
}

// countValidators adds up the newest finished cell of each row. The rows of a grid and their
// objects have the same order.
func (b *gridBuilder) countValidators(objects []judgedObject, rows []wire.EpochRow) (n wire.ValidatorCounts) {
	listed, unlisted := b.chain.newestUnlisted(b.present - 1 - chainDelay)
	for i, o := range objects {
		var cell wire.EpochCell
		if last := newestFinished(rows[i].Cells); last >= 0 {
			cell = rows[i].Cells[last]
		}
		h := holderOfObject(o.ObjectHealth)
		if _, isListed := listed[h]; cell.Expected == 0 && !isListed {
			cell.Attested = min(o.onDuty, unlisted[h.Pool])
			cell.Expected = cell.Attested
			unlisted[h.Pool] -= cell.Attested
		}
		n.Expected += cell.Expected
		n.Attested += min(cell.Attested, cell.Expected)
		n.Unknown += max(0, o.onDuty-cell.Expected)
	}
	return n
}

// newestUnlisted returns the results of the newest epoch, if that is not before the given one. It
// also counts for each pool the attestations of the pods for which the summary had no room, if none
// of them missed one. That is the rule, because a summary lists the pods with misses first.
func (c chainEpochs) newestUnlisted(oldest int64) (listed map[epochs.Holder]chainResult, unlisted map[string]int) {
	for epoch, results := range c {
		if epoch >= oldest {
			oldest = epoch
			listed = results
		}
	}
	unlisted = make(map[string]int)
	for h, r := range listed {
		if h.Pod == "" {
			unlisted[h.Pool] = int(r.unlisted)
		}
	}
	return listed, unlisted
}

// newestFinished returns the index of the last cell that is not running, or -1.
func newestFinished(cells []wire.EpochCell) int {
	for i, c := range slices.Backward(cells) {
		if c.State != wire.EpochStateRunning {
			return i
		}
	}
	return -1
}
