package facts

import (
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// SilentEpochs is the number of whole epochs without an attestation after which a key counts as
// missing its duties.
const SilentEpochs = 2

// KeyJudge finds out whether keys attest.
type KeyJudge struct {
	*Facts

	// View has the keys. It can be newer than the state in the facts.
	View *fsm.View
	// StateLags is set if this node's state may lack the signatures of a whole epoch.
	StateLags bool
	// HasPauses is false while nothing is paused, which saves a lookup for each key.
	HasPauses bool
	// lastCurrent is when this node's state was last known to be current, or zero.
	lastCurrent time.Time
}

// NewKeyJudge returns a judge for the keys in view. ageMs is the time since the last contact with a
// leader, or negative if there was none.
func NewKeyJudge(f *Facts, view *fsm.View, ageMs int64) KeyJudge {
	j := KeyJudge{Facts: f, View: view, HasPauses: HasAny(view.Pauses())}
	if ageMs >= 0 {
		j.lastCurrent = f.At.Add(-time.Duration(ageMs) * time.Millisecond)
	}
	if f.currentAt.Before(j.lastCurrent) {
		j.lastCurrent = f.currentAt
	}
	j.StateLags = f.At.Sub(j.lastCurrent) > max(f.Epoch, ElectionTime)
	return j
}

// LastAttested returns the start of the epoch of a key's last attestation. A watermark, which has
// no signing root, does not count as an attestation.
func (j *KeyJudge) LastAttested(pubkey []byte) time.Time {
	a := j.View.SigningHistory(pubkey).GetAttestation()
	if len(a.GetSigningRoot()) == 0 || j.Epoch == 0 {
		return time.Time{}
	}
	return j.Genesis.Add(time.Duration(a.GetTarget()) * j.Epoch).UTC() //nolint:gosec // a past epoch
}

// firstMissOf returns the end of the epoch of a key's last attestation, or zero if it has none.
func (j *KeyJudge) firstMissOf(pubkey []byte) time.Time {
	if last := j.LastAttested(pubkey); !last.IsZero() {
		return last.Add(j.Epoch)
	}
	return time.Time{}
}

// IsRecent reports whether fewer than SilentEpochs whole epochs have passed since the epoch of t.
func (j *KeyJudge) IsRecent(t time.Time) bool { return j.wasRecent(t, j.At) }

func (j *KeyJudge) wasRecent(t, at time.Time) bool {
	if t.IsZero() || j.Epoch == 0 {
		return false
	}
	return at.Sub(j.Genesis)/j.Epoch-t.Sub(j.Genesis)/j.Epoch <= SilentEpochs
}

// ResultOf checks one key. It considers only a pause of that single key, not pauses of its pod, its
// pool or all keys.
func (j *KeyJudge) ResultOf(k *fsmpb.Key, u *KeyUser) (r KeyResults) {
	if u.Remote {
		r.LastSigned = j.LastAttested(k.GetPubkey())
	}
	since := LaterOf(u.Since, j.Genesis)
	if u.Remote && len(j.LastPaused) > 0 {
		since = LaterOf(since, j.LastPaused.LastPauseOf(fsm.KeyTarget(k.GetPubkey())))
	}
	if u.Remote && j.HasPauses {
		r.Pause = j.View.Pause(fsm.KeyTarget(k.GetPubkey()))
	}
	o := OutcomePaused
	if r.Pause == nil {
		o = j.outcomeOf(k, u, r.LastSigned, j.IsRecent(since))
	}
	r.Count[o] = 1
	if u.Remote && o != OutcomePaused && o != OutcomeNotActive && o != OutcomeExited {
		r.Remote = 1
	}
	if o == OutcomeMissing && !r.LastSigned.IsZero() && !j.IsRecent(r.LastSigned) {
		r.FirstMiss = r.LastSigned.Add(j.Epoch)
		r.LastMiss = r.FirstMiss
	}
	return r
}

func (j *KeyJudge) outcomeOf(k *fsmpb.Key, u *KeyUser, signed time.Time, isNew bool) KeyOutcome {
	status := k.GetValidatorStatus()
	g, _ := DutiesOfKey(u.OnChain, k)
	switch {
	case fsm.HasExited(k):
		return OutcomeExited
	case j.At.Before(j.Genesis):
		return OutcomeNotActive
	case g.Failing > 0 && g.Attested == 0 && g.Why != watcher.WhyPaused && strings.HasPrefix(status, "active"):
		return OutcomeMissing // Even if it signed, the chain lacks the attestations.
	case j.IsRecent(signed):
		return OutcomeAttesting
	case strings.HasPrefix(status, "pending"), status == "" && signed.IsZero() && j.ReadsChain():
		return OutcomeNotActive
	case !u.Remote:
		return j.outcomeInKeystore(g, isNew)
	case isNew, signed.IsZero() && j.ReadsChain():
		return OutcomeStarting
	case !signed.IsZero() && !j.lastCurrent.IsZero() && !j.wasRecent(signed, j.lastCurrent):
		return OutcomeMissing // The key had stopped while this node was still up to date.
	case j.StateLags, j.Epoch == 0:
		return OutcomeUnseen
	case signed.IsZero():
		return OutcomeNeverSigned
	}
	return OutcomeMissing
}

// outcomeInKeystore judges a key in a keystore by the results of its pod, because only the leader
// knows the results of single keys.
func (j *KeyJudge) outcomeInKeystore(g watcher.Group, isNew bool) KeyOutcome {
	switch {
	case g.Attested > 0 && g.Failing == 0:
		return OutcomeAttesting
	case isNew && j.ReadsChain():
		return OutcomeStarting
	}
	return OutcomeUnseen
}

// DutiesOfKey returns one key's part of a group that misses duties. The result known is false, and
// the whole group is returned, if the summary does not say whether the key is failing.
func DutiesOfKey(g watcher.Group, k *fsmpb.Key) (_ watcher.Group, known bool) {
	if g.Failing == 0 || g.Attested == 0 || k.GetValidatorStatus() == "" {
		return g, false
	}
	switch own, isKnown := g.Missing.Find(k.GetValidatorIndex()); {
	case !isKnown:
		return g, false
	case own.IsFailing:
		return watcher.Group{Failing: 1, Why: g.Why}, true
	}
	return watcher.Group{Counts: watcher.Counts{Attested: 1}}, true
}
