package facts

import (
	"cmp"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// scansAfterOutage is the number of scans for silent keys in each epoch while pods recover from an
// outage.
const scansAfterOutage = 8

// SilentKeys describes the keys for which the remote signer has signed no attestation in two
// epochs.
type SilentKeys struct {
	// Keys has the raw public keys.
	Keys map[string]bool
	// Groups omits the keys that may still wait for activation.
	Groups []SilentGroup
}

// SilentGroup sums up the keys of a pod or a shared pool that have stopped attesting.
type SilentGroup struct {
	watcher.Missing

	// Either Pod or Pool is set.
	Pod  *fsmpb.Pod
	Pool string
	// Count of All keys have stopped.
	Count, All int
}

func (g *SilentGroup) add(pubkey []byte, since time.Time) {
	g.Count++
	if len(g.Named) < watcher.NamedKeys {
		g.Named = append(g.Named, httpserver.Hex(pubkey))
	}
	if g.Since.IsZero() || since.Before(g.Since) {
		g.Since = since
	}
}

// silentKeyScan finds silent keys. That needs a scan of all keys that use the remote signer, so it
// is done only once per epoch, except after an outage.
type silentKeyScan struct {
	SilentKeys

	epoch     uint64
	scannedAt time.Time
	// dueEpochs says from which epoch on each silent key of a shared pool is reported.
	dueEpochs map[string]uint64
}

// update repeats the scan if that is due.
func (s *silentKeyScan) update(f *Facts, isRecovering bool) {
	epoch := uint64(max(0, f.At.Sub(f.Genesis)/f.Epoch))
	mayHaveEnded := len(s.Keys) > 0 && isRecovering
	rescanIsDue := mayHaveEnded && f.At.Sub(s.scannedAt) >= f.Epoch/scansAfterOutage
	isOutdated := epoch != s.epoch || rescanIsDue
	// A state that has not caught up lacks the latest signatures of working pods too.
	if !isOutdated || epoch < SilentEpochs || !f.currentAt.Equal(f.At) {
		return
	}
	due := s.dueEpochs
	*s = silentKeyScan{epoch: epoch, scannedAt: f.At, dueEpochs: make(map[string]uint64)}
	s.Keys = make(map[string]bool)
	j := &KeyJudge{Facts: f, View: f.View, HasPauses: true}
	s.addAllocated(j)
	s.addShared(j, due)
}

// addAllocated adds the keys of pods that have signed no attestation in the scan's epoch or the two
// before it. It skips pods that got their keys within that period, and keys that were paused in it.
//
// A new key that has never signed is counted, but raises no warning, because its validator may
// still wait for activation.
func (s *silentKeyScan) addAllocated(j *KeyJudge) {
	view := j.View
	first := s.epoch - SilentEpochs
	since := j.Genesis.Add(time.Duration(first) * j.Epoch) //nolint:gosec // the present
	for a := range view.Allocations() {
		heldSince := httpserver.Time(j.Grants.SinceWallMs(a.GetPod(), a.GetSinceWallMs()))
		if !a.GetRemote() || !IsHeld(a) || heldSince.After(since) {
			continue
		}
		stopped := SilentGroup{Pod: a.GetPod(), All: len(a.GetKeys())}
		for _, pubkey := range a.GetKeys() {
			h := view.SigningHistory(pubkey)
			if h.GetAttestation().GetTarget() >= first {
				continue
			}
			k := view.Key(pubkey)
			if j.LastPaused.LastPauseOf(view.TargetsOf(a.GetPod(), k)...).After(since) {
				continue
			}
			s.Keys[string(pubkey)] = true
			if h.GetAttestation() != nil || fsm.IsFromOutside(k) {
				stopped.add(pubkey, LaterOf(heldSince, j.firstMissOf(pubkey)))
			}
		}
		if stopped.Count > 0 {
			s.Groups = append(s.Groups, stopped)
		}
	}
}

// addShared adds the keys of shared pools that have attested and then stopped. It applies the same
// rule as the evaluation of a key's health. It does not matter which pod signs, so moving a key
// between pods raises no item. A pool without a ready pod and an unconfirmed restore have items of
// their own.
func (s *silentKeyScan) addShared(j *KeyJudge, dueBefore map[string]uint64) {
	if j.View.RestoreOpen() {
		return
	}
	for pool := range j.View.Pools() {
		u, pause := j.SharedPoolUser(pool)
		if pause != nil || u.Since.IsZero() {
			continue
		}
		stopped := SilentGroup{Pool: pool.GetName()}
		for pubkey := range j.View.SharedKeys(pool.GetId()) {
			k := j.View.Key(pubkey)
			if k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED {
				continue
			}
			stopped.All++
			if r := j.ResultOf(k, u); r.Count[OutcomeMissing] > 0 && s.markSilent(j, k, r, dueBefore) {
				s.Keys[string(pubkey)] = true
				stopped.add(pubkey, r.FirstMiss)
			}
		}
		if stopped.Count > 0 {
			s.Groups = append(s.Groups, stopped)
		}
	}
}

// markSilent records from which epoch a silent key is reported, and returns whether that epoch has
// come. The state does not record when a key joined its pool, so a key that stopped long ago may
// have joined only just now. Such a key gets as much time as a new pod.
func (s *silentKeyScan) markSilent(j *KeyJudge, k *fsmpb.Key, r KeyResults, dueBefore map[string]uint64) bool {
	due := s.epoch + SilentEpochs
	if j.IsRecent(r.FirstMiss) {
		due = s.epoch
	}
	due = cmp.Or(dueBefore[string(k.GetPubkey())], due)
	s.dueEpochs[string(k.GetPubkey())] = due
	return s.epoch >= due
}
