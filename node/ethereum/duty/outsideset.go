package duty

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// From the Izar fork on, only the attesting set of an epoch has duties. A key outside it has missed
// nothing, and has done nothing either. So it keeps the result of its last duty, and its misses in a
// row count duties instead of epochs.

// AddOutsideSet notes a key that had no duty, because it was not in the attesting set.
func (t *Tally) AddOutsideSet(k *fsmpb.Key) {
	index := k.GetValidatorIndex()
	d, isKnown := t.earlier.Keys[index]
	if !isKnown {
		return
	}
	if since, _ := t.heldSince(k); since.UnixMilli() != d.since {
		d = t.carryOver(d, since.UnixMilli())
	}
	d.Epoch = t.Epoch
	t.keys[index] = d
	if d.dutyEpoch > 0 && k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING && !fsm.HasExited(k) {
		pod := t.podOf(k, t.Epoch*t.Clock.PerEpoch)
		pod.outsideSet = append(pod.outsideSet, k)
	}
}

// addEarlierDuties adds the last duties of the keys outside the attesting set to a pod's tally. The
// misses since the pod's last attestation count as if they had happened in one epoch, because a pod
// that is down misses each key's duty only once a day.
func (t *Tally) addEarlierDuties(p *podTally) {
	var lastAttested uint64
	if p.Attested > 0 {
		lastAttested = t.Epoch
	}
	for _, k := range p.outsideSet {
		if d := t.keys[k.GetValidatorIndex()]; d.MissedInRow == 0 {
			lastAttested = max(lastAttested, d.dutyEpoch)
			p.UpToDate++
		}
	}
	for _, k := range p.outsideSet {
		d := t.keys[k.GetValidatorIndex()]
		if d.blamedInRow == 0 {
			continue
		}
		if d.dutyEpoch > lastAttested {
			p.unexcused++
			p.stopped += min(1, d.Attested)
		}
		if d.dutyEpoch > lastAttested || d.blamedInRow > 1 {
			p.reasons[d.Why]++
			p.misses = append(p.misses, miss{key: k, epochs: d.blamedInRow, wasNotSigned: isNotSigned(d.Why)})
		}
	}
	if p.Attested == 0 && p.unexcused > ChanceMisses {
		p.UpToDate = 0
	}
}
