package duty

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// ChanceEpochs is the number of missed epochs in a row that chance can explain. If the chain
	// loses 0.3 % of all attestations, one of 10,000 keys misses two in a row 20 times a day, and
	// three in a row every 16 days.
	ChanceEpochs = 2
	// frequentMisses is the number of misses in eight epochs that chance cannot explain.
	frequentMisses = 4
	// NamedKeys is the number of failing keys that are named by their public keys.
	NamedKeys = 3
	// maxMissingKeys limits [Missing.Keys].
	maxMissingKeys = 64
)

// Missing says which keys of a [Group] have missed several epochs in a row. Members of different
// versions exchange it.
type Missing struct {
	// Since is the start of the first epoch that the failing keys missed, or zero if that is
	// unknown.
	Since time.Time `json:"since,omitzero"`
	// Named has the public keys of the first failing keys.
	Named []string `json:"named,omitempty"`
	// Keys is sorted by index. If IsPartial is set, keys with higher indexes were left out.
	Keys      []MissingKey `json:"keys,omitempty"`
	IsPartial bool         `json:"partial,omitempty"`
}

// MissingKey is a validator that has missed the latest epochs. Its JSON is short, because a summary
// can have thousands.
type MissingKey struct {
	Index     uint64 `json:"i"`
	Epochs    int64  `json:"n"`
	IsFailing bool   `json:"f,omitempty"`
}

// Find returns the entry of a validator, which is zero if the validator is not among the missing
// ones. The result known is false if the list cannot tell, or if m is nil.
func (m *Missing) Find(index uint64) (k MissingKey, known bool) {
	if m == nil {
		return k, false
	}
	i, found := slices.BinarySearchFunc(m.Keys, index, func(k MissingKey, index uint64) int {
		return cmp.Compare(k.Index, index)
	})
	if found {
		return m.Keys[i], true
	}
	return k, i < len(m.Keys) || !m.IsPartial
}

// miss is a key that has missed this epoch's attestation without an excuse.
type miss struct {
	key *fsmpb.Key
	// epochs counts such misses in a row.
	epochs int64
	// isStartKnown is false if the key may have missed earlier epochs, which no leader has read.
	isStartKnown bool
	// wasNotSigned means that one of the last two misses was no loss on the way to the chain.
	wasNotSigned bool
	// isFrequent is the result of [KeyDuties.missesOften].
	isFrequent bool
}

func isNotSigned(why string) bool { return why == WhyNotSigned || why == WhyUnassigned }

// carryOver returns a key's duties at the start of this epoch. The argument since is when the key
// was assigned to its pod, which is not blamed for the misses of an earlier one.
func (t *Tally) carryOver(before KeyDuties, since int64) KeyDuties {
	d := KeyDuties{Counts: before.Counts, Epoch: t.Epoch, since: since, Recent: before.Recent}
	if before.since == since {
		d.unexcusedEpochs = before.unexcusedEpochs << (t.Epoch - before.Epoch)
	}
	return d
}

// missesOften reports whether the key has missed too many of its last epochs, in a row or not.
func (d *KeyDuties) missesOften() bool { return bits.OnesCount8(d.unexcusedEpochs) >= frequentMisses }

// continueStreak counts a miss in d. The argument before is what the key did in the previous epoch
// that was read, and inTotals is its number of misses in a row by the last totals.
func (t *Tally) continueStreak(d *KeyDuties, before KeyDuties, inTotals int64) {
	d.MissedInRow = 1
	d.isStartKnown = t.earlier.Epoch > 0 && t.earlier.Epoch+1 >= t.Epoch
	switch {
	case before.Epoch+1 == t.Epoch && before.since == d.since && before.MissedInRow > 0:
		d.MissedInRow += before.MissedInRow
		d.blamedInRow = before.blamedInRow
		d.unexcusedMisses = before.unexcusedMisses
		d.isStartKnown = before.isStartKnown
	case t.earlier.Epoch == t.Epoch && inTotals > 0: // A new leader repeats the last epoch.
		d.MissedInRow = inTotals
		d.blamedInRow = inTotals - 1
	}
	d.blamedInRow++
	d.unexcusedMisses++
	if IsExcuse(d.Why) {
		d.blamedInRow = 0
	}
	if IsExcuse(d.Why) || d.Why == WhyUnassigned {
		d.unexcusedMisses = 0
	} else {
		d.unexcusedEpochs |= 1
	}
}

// missesOf returns how many epochs in a row a key that missed the group's epoch has missed, or 0 if
// that was its first miss. If the list cannot tell, the key is taken to be one of the failing ones,
// so that a new leader does not interrupt their item.
func (g Group) missesOf(index uint64) int64 {
	k, known := g.Missing.Find(index)
	if !known && g.Failing > 0 {
		return ChanceEpochs
	}
	return k.Epochs
}

// missesToFail returns after how many misses in a row a key of the pod counts as failing. The more
// the pod's other keys speak against chance, the fewer it takes.
func (p *podTally) missesToFail() int64 {
	repeated := 0
	for _, m := range p.misses {
		if m.epochs > 1 {
			repeated++
		}
	}
	noneAttested := !p.HasWorkingKeys()
	switch {
	case noneAttested && p.Pod != "" && (p.unexcused > ChanceMisses || p.Why == WhyNotSigned):
		return 1
	case noneAttested && p.unexcused > 1, repeated > ChanceMisses:
		return ChanceEpochs
	}
	return ChanceEpochs + 1
}

// findFailing fills in the pod's fields Failing and Missing.
func (t *Tally) findFailing(p *podTally) {
	slices.SortFunc(p.misses, func(a, b miss) int {
		return cmp.Compare(a.key.GetValidatorIndex(), b.key.GetValidatorIndex())
	})
	limit := p.missesToFail()
	found := &Missing{}
	var longest miss
	for _, m := range p.misses {
		isFailing := m.epochs >= limit || (m.epochs > 1 && (m.wasNotSigned || m.isFrequent))
		if isFailing || m.epochs > 1 {
			found.Keys = append(found.Keys, MissingKey{m.key.GetValidatorIndex(), m.epochs, isFailing})
		}
		if !isFailing {
			continue
		}
		p.Failing++
		if len(found.Named) < NamedKeys {
			found.Named = append(found.Named, validator.PublicKey(m.key.GetPubkey()).String())
		}
		if m.epochs > longest.epochs {
			longest = m
		}
	}
	if len(found.Keys) == 0 {
		return
	}
	listed := maxMissingKeys
	if !p.HasWorkingKeys() { // The counts already say what each key did.
		listed = NamedKeys
	}
	found.IsPartial = len(found.Keys) > listed
	found.Keys = slices.Clone(found.Keys[:min(len(found.Keys), listed)])
	found.Since = t.failingSince(p.earlier, longest)
	p.Missing = found
}

// failingSince keeps the start of a fault that the last totals have reported, even an unknown
// start, because this leader may have seen only the fault's last epochs.
func (t *Tally) failingSince(earlier Group, longest miss) time.Time {
	switch {
	case longest.epochs == 0:
	case earlier.Failing > 0 && longest.epochs > 1:
		return cmp.Or(earlier.Missing, &Missing{}).Since
	case longest.isStartKnown:
		return t.Clock.StartOf(t.Epoch + 1 - uint64(longest.epochs)).UTC() //nolint:gosec // it is positive
	}
	return time.Time{}
}
