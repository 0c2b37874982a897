package duty

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// SilentEpochs is the number of whole epochs without an attestation after which a key counts as
// missing its duties.
const SilentEpochs = 2

// Moment is what a node knows about the present, beside its state.
type Moment struct {
	At time.Time
	// Clock is zero if the chain is unknown.
	Clock Clock
	// IsChainRead means that missed duties on the chain would be reported now. OnChain then has the
	// pods' and shared pools' duties in the last epoch that was read.
	IsChainRead bool
	OnChain     []Group
	// LastCurrent is when the node's state was last known to be current, or zero. StateLags means
	// that the state may lack the signatures of a whole epoch.
	LastCurrent time.Time
	StateLags   bool
}

// Judge finds out whether keys attest now.
type Judge struct {
	view *fsm.View
	past *Past
	now  Moment
	// recent begins with the first of the last SilentEpochs whole epochs, and has no end.
	recent Span
	// hasPauses is false while nothing is paused, which saves a lookup for each key.
	hasPauses bool
}

// NewJudge returns a judge for the keys in view.
func NewJudge(view *fsm.View, past *Past, now Moment) *Judge {
	past.Follow(view, now.At, now.Clock.Epoch)
	j := &Judge{view: view, past: past, now: now, recent: now.Clock.recentAt(now.At)}
	for range view.Pauses() {
		j.hasPauses = true
		break
	}
	return j
}

func (c Clock) recentAt(t time.Time) Span {
	if c.Epoch == 0 {
		return Span{forever, forever}
	}
	return Span{c.Start(max(0, c.At(t)) - SilentEpochs), forever}
}

// IsRecent reports whether fewer than SilentEpochs whole epochs have passed since the epoch of t.
func (j *Judge) IsRecent(t time.Time) bool { return !t.Before(j.recent.From) }

// lastPaused returns when one of the targets was last paused, if that is recent. A resumed key gets
// as much time to attest as a new one.
func (j *Judge) lastPaused(targets ...*fsmpb.PauseTarget) time.Time {
	end := j.past.pausedUntil(j.view, j.recent, targets...)
	if end.Equal(forever) {
		return j.now.At
	}
	return end
}

// LastAttested returns the start of the epoch of a key's last attestation, or the zero time.
func (j *Judge) LastAttested(pubkey []byte) time.Time {
	return j.startOf(lastSigned(j.view.SigningHistory(pubkey)))
}

func (j *Judge) startOf(a *fsmpb.SignedAttestation) time.Time {
	if a == nil || j.now.Clock.Epoch == 0 {
		return time.Time{}
	}
	return j.now.Clock.Start(int64(a.GetTarget())).UTC() //nolint:gosec // a past epoch
}

// ResultOf checks one key. It considers only a pause of that single key, not pauses of its pod, its
// pool or all keys.
func (j *Judge) ResultOf(k *fsmpb.Key, u *User) (r KeyResults) {
	history := j.view.SigningHistory(k.GetPubkey())
	if u.Remote {
		r.LastSigned = j.startOf(lastSigned(history))
	}
	if u.Remote && j.hasPauses {
		r.Pause = j.view.Pause(fsm.KeyTarget(k.GetPubkey()))
	}
	o := OutcomePaused
	if r.Pause == nil {
		o = j.outcomeOf(k, u, history, r.LastSigned)
	}
	r.Count[o] = 1
	if u.Remote && o != OutcomePaused && o != OutcomeNotActive && o != OutcomeExited {
		r.Remote = 1
	}
	if o == OutcomeMissing && !r.LastSigned.IsZero() && !j.IsRecent(r.LastSigned) {
		r.FirstMiss = r.LastSigned.Add(j.now.Clock.Epoch)
		r.LastMiss = r.FirstMiss
	}
	return r
}

// IsKeyStarting reports whether a key's validator client may not have had the time to attest with it.
func (j *Judge) IsKeyStarting(k *fsmpb.Key, u *User) bool {
	wasPaused := u.Remote && !j.lastPaused(fsm.KeyTarget(k.GetPubkey())).IsZero()
	return wasPaused || j.IsRecent(LaterOf(u.Since, j.now.Clock.Genesis)) || j.past.arrivedDuring(j.view, k, j.recent)
}

func (j *Judge) outcomeOf(k *fsmpb.Key, u *User, history *fsmpb.SigningHistory, signed time.Time) Outcome {
	now := &j.now
	s := situationOf(j.view, k, history)
	s.IsBeforeGenesis = now.At.Before(now.Clock.Genesis)
	s.IsChainRead = now.IsChainRead
	s.HasKeystore = !u.Remote
	s.IsStarting = !j.IsRecent(signed) && j.IsKeyStarting(k, u)
	e := Expect(s)
	g, _ := DutiesOfKey(u.OnChain, k)
	switch {
	case e.Excuse == WhyExited:
		return OutcomeExited
	case e.Duty == None:
		return OutcomeNotActive
	case g.Failing > 0 && !g.HasWorkingKeys() && g.Why != WhyPaused && s.IsActive:
		return OutcomeMissing // Even if it signed, the chain lacks the attestations.
	case j.IsRecent(signed):
		return OutcomeAttesting
	// A keystore is judged by its pod's results, because only the leader knows those of single keys.
	case s.HasKeystore && g.HasWorkingKeys() && g.Failing == 0:
		return OutcomeAttesting
	case e.Duty == Occasional && e.Excuse == "", s.HasKeystore && (e.Excuse == "" || !now.IsChainRead):
		return OutcomeUnseen
	case e.Excuse != "", signed.IsZero() && now.IsChainRead:
		return OutcomeStarting
	case !signed.IsZero() && !now.LastCurrent.IsZero() && signed.Before(now.Clock.recentAt(now.LastCurrent).From):
		return OutcomeMissing // The key had stopped while this node was still up to date.
	case now.StateLags, now.Clock.Epoch == 0:
		return OutcomeUnseen
	case signed.IsZero():
		return OutcomeNeverSigned
	}
	return OutcomeMissing
}

// DutiesOfKey returns one key's part of a group that misses duties. The result known is false, and
// the whole group is returned, if the group does not say whether the key is failing.
func DutiesOfKey(g Group, k *fsmpb.Key) (_ Group, known bool) {
	if g.Failing == 0 || !g.HasWorkingKeys() || k.GetValidatorStatus() == "" {
		return g, false
	}
	switch own, isKnown := g.Missing.Find(k.GetValidatorIndex()); {
	case !isKnown:
		return g, false
	case own.IsFailing:
		return Group{Failing: 1, Why: g.Why}, true
	}
	return Group{Counts: Counts{Attested: 1}}, true
}
