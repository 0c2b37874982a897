package grid

import (
	"math"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// NotAllValidatorsWork is the headline for lost duties.
const NotAllValidatorsWork = "Not all validators work"

// IsBeyondChance reports whether an epoch lacks more attestations than is normal, and so many that
// random losses of 0.3 % explain it less than once a year on mainnet.
func IsBeyondChance(attested, expected int) bool {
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

// countValidators adds up the newest finished cell of each row. The rows of a grid and their
// objects have the same order. It sets the concern if chance does not explain the total losses.
func (b *Builder) countValidators(objects []Object, rows []wire.EpochRow) (n wire.ValidatorCounts) {
	listed, unlisted := newestUnlisted(b.chain, b.present-1-chainDelay)
	lost := 0
	hasSilentRow := false
	for i, o := range objects {
		var cell wire.EpochCell
		if last := NewestFinished(rows[i].Cells); last >= 0 {
			cell = rows[i].Cells[last]
		}
		h := HolderOf(o.ObjectHealth)
		if _, isListed := listed[h]; cell.Expected == 0 && !isListed {
			cell.Attested = min(o.OnDuty, unlisted[h.Pool])
			cell.Expected = cell.Attested
			unlisted[h.Pool] -= cell.Attested
		}
		n.Expected += cell.Expected
		n.Attested += min(cell.Attested, cell.Expected)
		n.Unknown += max(0, o.OnDuty-cell.Expected)
		isExcused := cell.State == wire.EpochStatePaused || o.Health.State == wire.HealthStateWaiting || o.OnDuty == 0
		n.Awaited += b.awaitedOf(o, cell)
		if !isExcused && cell.Attested < cell.Expected {
			lost += cell.Expected - cell.Attested
			hasSilentRow = hasSilentRow || (cell.Attested == 0 && cell.Source == wire.EpochSourceSigned)
		}
	}
	if all := n.Expected + n.Unknown; wire.IsNormalLoss(all-n.Awaited, all) {
		n.Awaited = 0
	}
	rest := n.Expected - lost
	if IsBeyondChance(rest, n.Expected) || (hasSilentRow && !wire.IsNormalLoss(rest, n.Expected)) {
		n.Concern = NotAllValidatorsWork
	}
	return n
}

// awaitedOf counts the validators of a row that have not attested in its newest finished cell
// because they have just been started or resumed. Keys whose attestations cannot be seen are not
// awaited, and neither are those that may not be active yet.
func (b *Builder) awaitedOf(o Object, cell wire.EpochCell) int {
	wasPaused := cell.State == wire.EpochStatePaused && o.Health.State != wire.HealthStatePaused
	isKnownActive := b.ReadsChain() || cell.Expected > 0 || !o.LastSigned.IsZero()
	if wasPaused || (o.Health.State == wire.HealthStateWaiting && isKnownActive) {
		return max(0, o.OnDuty-cell.Attested)
	}
	return 0
}

// newestUnlisted returns the results of the newest epoch, if that is not before the given one. It
// also counts for each pool the attestations of the pods for which the summary had no room, if none
// of them missed one. That is the rule, because a summary lists the pods with misses first.
func newestUnlisted(
	c facts.ChainEpochs, oldest int64,
) (listed map[duty.Holder]facts.ChainResult, unlisted map[string]int) {
	for epoch, results := range c {
		if epoch >= oldest {
			oldest = epoch
			listed = results
		}
	}
	unlisted = make(map[string]int)
	for h, r := range listed {
		if h.Pod == "" {
			unlisted[h.Pool] = int(r.Unlisted)
		}
	}
	return listed, unlisted
}
