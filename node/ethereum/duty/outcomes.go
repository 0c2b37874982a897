package duty

import (
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Outcome is what is known about the attestations of one key.
type Outcome int

// These are the outcomes.
const (
	OutcomeAttesting Outcome = iota
	OutcomeMissing
	OutcomePaused
	// OutcomeNeverSigned and OutcomeUnseen both mean that the key's health is unknown.
	OutcomeNeverSigned
	OutcomeUnseen
	OutcomeStarting
	OutcomeNotActive
	OutcomeExited
	NumOutcomes
)

// KeyResults counts keys by their outcome.
type KeyResults struct {
	Count [NumOutcomes]int
	// Remote counts the keys that need the remote signer now.
	Remote int
	// FirstMiss and LastMiss are when the first and the last of the keys that miss duties stopped
	// attesting, if known.
	FirstMiss, LastMiss time.Time
	LastSigned          time.Time
	// Pause is the latest pause of the paused keys.
	Pause *fsmpb.Pause
}

// Keys counts all keys.
func (r KeyResults) Keys() (n int) {
	for _, count := range r.Count {
		n += count
	}
	return n
}

// OnDuty counts the keys, apart from those that are known to have no duties.
func (r KeyResults) OnDuty() int {
	return r.Keys() - r.Count[OutcomeNotActive] - r.Count[OutcomeExited]
}

// Plus adds the results of other keys.
func (r KeyResults) Plus(other KeyResults) KeyResults {
	for o, n := range other.Count {
		r.Count[o] += n
	}
	r.Remote += other.Remote
	if r.FirstMiss.IsZero() || (!other.FirstMiss.IsZero() && other.FirstMiss.Before(r.FirstMiss)) {
		r.FirstMiss = other.FirstMiss
	}
	r.LastMiss = LaterOf(r.LastMiss, other.LastMiss)
	r.LastSigned = LaterOf(r.LastSigned, other.LastSigned)
	if r.Pause == nil || other.Pause.GetWallMs() > r.Pause.GetWallMs() {
		r.Pause = other.Pause
	}
	return r
}

// WithUnlisted adds the failing keys for which the group's list had no room, if r covers the whole
// group. So far they count as unseen, or as attesting if they signed.
func (r KeyResults) WithUnlisted(g Group) KeyResults {
	isPartial := g.Missing != nil && g.Missing.IsPartial && g.Attested > 0
	if !isPartial || int64(r.Keys()) < g.Attested+g.MissedAttestations {
		return r
	}
	for _, from := range []Outcome{OutcomeUnseen, OutcomeAttesting} {
		n := min(r.Count[from], max(0, int(g.Failing)-r.Count[OutcomeMissing]))
		r.Count[from] -= n
		r.Count[OutcomeMissing] += n
	}
	return r
}

// PausedBy returns the results with all keys counted as paused by p. If p is nil, it returns r
// unchanged.
func (r KeyResults) PausedBy(p *fsmpb.Pause) KeyResults {
	if p == nil {
		return r
	}
	all := KeyResults{LastSigned: r.LastSigned, Pause: p}
	all.Count[OutcomePaused] = r.Keys()
	return all
}
