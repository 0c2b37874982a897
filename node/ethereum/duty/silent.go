package duty

import (
	"cmp"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// scansAfterOutage is the number of scans for silent keys in each epoch while pods recover from an
// outage.
const scansAfterOutage = 8

// SilentKeys describes the keys for which the remote signer has signed no attestation in two
// epochs.
type SilentKeys struct {
	// Keys has the raw public keys.
	Keys map[string]bool
	// Groups omits the keys that have never been used, because they may still wait for activation.
	Groups []SilentGroup
}

// SilentGroup sums up the keys of a pod or a shared pool that have stopped attesting.
type SilentGroup struct {
	Missing

	// Either Pod or Pool is set.
	Pod  *fsmpb.Pod
	Pool string
	// Count of All keys have stopped.
	Count, All int
}

func (g *SilentGroup) add(k *fsmpb.Key, since time.Time) {
	g.Count++
	if len(g.Named) < NamedKeys {
		g.Named = append(g.Named, validator.PublicKey(k.GetPubkey()).String())
	}
	if g.Since.IsZero() || since.Before(g.Since) {
		g.Since = since
	}
}

// SilentScan finds silent keys, for a cluster that does not read the chain. That needs a scan of
// all keys that use the remote signer, so it is done only once per epoch, except after an outage.
// The zero value is ready.
type SilentScan struct {
	SilentKeys

	epoch     int64
	scannedAt time.Time
	// dueEpochs says from which epoch on each silent key of a shared pool is reported.
	dueEpochs map[string]int64
}

// Update repeats the scan if that is due. The judge's state must be current, or it lacks the latest
// signatures of working pods too.
func (s *SilentScan) Update(j *Judge, isRecovering bool) {
	now, clock := j.now.At, j.now.Clock
	epoch := clock.At(now)
	mayHaveEnded := len(s.Keys) > 0 && isRecovering && now.Sub(s.scannedAt) >= clock.Epoch/scansAfterOutage
	if (epoch == s.epoch && !mayHaveEnded) || epoch < SilentEpochs {
		return
	}
	dueBefore := s.dueEpochs
	*s = SilentScan{epoch: epoch, scannedAt: now, dueEpochs: make(map[string]int64)}
	s.Keys = make(map[string]bool)
	for a := range j.view.Allocations() {
		if a.GetRemote() && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
			s.addGroup(s.scanPod(j, a))
		}
	}
	// An unconfirmed restore and a pool without a ready pod have items of their own.
	for pool := range j.view.Pools() {
		if u := j.UserOfPool(pool); !j.view.RestoreOpen() && u.Pause == nil && !u.Since.IsZero() {
			s.addGroup(s.scanPool(j, pool, u, dueBefore))
		}
	}
}

func (s *SilentScan) addGroup(g SilentGroup) {
	if g.Count > 0 {
		s.Groups = append(s.Groups, g)
	}
}

// scanPod also finds keys that have never attested here, because nothing else would report a pod
// that never starts.
func (s *SilentScan) scanPod(j *Judge, a *fsmpb.Allocation) SilentGroup {
	g := SilentGroup{Pod: a.GetPod(), All: len(a.GetKeys())}
	u := j.UserOfAllocation(a)
	for _, pubkey := range a.GetKeys() {
		// A recent watermark keeps the key from signing.
		last := j.view.SigningHistory(pubkey).GetAttestation()
		if j.IsRecent(j.startOf(last)) {
			continue
		}
		k := j.view.Key(pubkey)
		if r := j.ResultOf(k, u); r.Count[OutcomeMissing]+r.Count[OutcomeNeverSigned] > 0 {
			s.Keys[string(pubkey)] = true
			if last != nil || fsm.IsFromOutside(k) {
				g.add(k, LaterOf(u.Since, r.FirstMiss))
			}
		}
	}
	return g
}

// scanPool finds the keys that have attested and then stopped. It does not matter which pod signs,
// so moving a key between pods raises no item.
func (s *SilentScan) scanPool(j *Judge, pool *fsmpb.Pool, u *User, dueBefore map[string]int64) SilentGroup {
	g := SilentGroup{Pool: pool.GetName()}
	for pubkey := range j.view.SharedKeys(pool.GetId()) {
		k := j.view.Key(pubkey)
		if k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED {
			continue
		}
		g.All++
		r := j.ResultOf(k, u)
		if r.Count[OutcomeMissing] == 0 {
			continue
		}
		// No record says when a pod's quarantine ended and gave the key to its pool. So a key that
		// stopped long ago may have joined only now, and gets as much time as a new pod.
		due := s.epoch + SilentEpochs
		if j.IsRecent(r.FirstMiss) {
			due = s.epoch
		}
		due = cmp.Or(dueBefore[string(pubkey)], due)
		s.dueEpochs[string(pubkey)] = due
		if s.epoch >= due {
			s.Keys[string(pubkey)] = true
			g.add(k, r.FirstMiss)
		}
	}
	return g
}
