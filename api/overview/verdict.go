package overview

import (
	"math"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// judgedObject is the health of a pool, pod or key, with what the verdict needs beyond it.
type judgedObject struct {
	wire.ObjectHealth

	// onDuty counts its keys, apart from those that are known to have no duties.
	onDuty int
	// mayBeChance is set if only losses keep it from working that some of many rows have by chance.
	// The verdict then goes by the total of all rows.
	mayBeChance bool
}

const notAllValidatorsWork = "Not all validators work"

// isBeyondChance reports whether an epoch lacks more attestations than is normal, and so many that
// random losses of 0.3 % explain it less than once a year on mainnet.
func isBeyondChance(attested, expected int) bool {
	const (
		lossRate = 0.003
		rarely   = 1e-5
	)
	logFactorial := func(n int) float64 {
		result, _ := math.Lgamma(float64(n + 1))
		return result
	}
	lost := expected - attested
	logChoices := logFactorial(expected) - logFactorial(attested) - logFactorial(lost)
	isRare := logChoices+float64(lost)*math.Log(lossRate) < math.Log(rarely)
	return isRare && !wire.IsNormalLoss(attested, expected)
}

// validatorConcern returns a headline if one of the caller's objects does not work. A shared pool
// stands for its pods as long as one is left to make up for the others. A caller who does not see
// the pool has only her pods to go by.
func (e *healthEvaluator) validatorConcern(objects []judgedObject) (concern string) {
	hasPodLeft := make(map[string]bool)
	for _, o := range objects {
		if o.Kind == wire.ObjectKindPod && o.Shared && o.Health.State != wire.HealthStateFailing {
			hasPodLeft[holderOfObject(o.ObjectHealth).Pool] = true
		}
	}
	for _, o := range objects {
		pool := holderOfObject(o.ObjectHealth).Pool
		isPod := o.Kind == wire.ObjectKindPod
		hasRow := isPod != o.Shared
		switch rank := o.Health.State.Rank(); {
		case rank > wire.HealthStatePaused.Rank(), o.mayBeChance:
		case !hasRow && e.caller.HasPool(pool) && (!isPod || hasPodLeft[pool]):
		case o.Health.State == wire.HealthStatePaused:
			if concern == "" {
				concern = "Signing is paused"
			}
		case hasRow:
			return notAllValidatorsWork
		default:
			concern = "Not all pods work"
		}
	}
	return concern
}

// countValidators adds up the newest finished cell of each row. The rows of a grid and their
// objects have the same order. It sets the concern if chance does not explain the total losses.
func (b *gridBuilder) countValidators(objects []judgedObject, rows []wire.EpochRow) (n wire.ValidatorCounts) {
	listed, unlisted := b.chain.newestUnlisted(b.present - 1 - chainDelay)
	lost := 0
	hasSilentRow := false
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
		isExcused := cell.State == wire.EpochStatePaused || o.Health.State == wire.HealthStateWaiting || o.onDuty == 0
		if !isExcused && cell.Attested < cell.Expected {
			lost += cell.Expected - cell.Attested
			hasSilentRow = hasSilentRow || (cell.Attested == 0 && cell.Source == wire.EpochSourceSigned)
		}
	}
	rest := n.Expected - lost
	if isBeyondChance(rest, n.Expected) || (hasSilentRow && !wire.IsNormalLoss(rest, n.Expected)) {
		n.Concern = notAllValidatorsWork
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
