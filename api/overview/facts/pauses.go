package facts

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// RecentPauses says when each pause of the last few epochs was last seen, by the name of its
// target. This gives a resumed key as much time to attest as a new key.
type RecentPauses map[string]time.Time

// LastPauseOf returns when one of the targets was last paused, or the zero time.
func (p RecentPauses) LastPauseOf(targets ...*fsmpb.PauseTarget) (last time.Time) {
	for i := 0; len(p) > 0 && i < len(targets); i++ {
		last = LaterOf(last, p[fsm.TargetName(targets[i])])
	}
	return last
}

// updated adds the present pauses, and those that the audit records show as resumed. A node that
// has restarted has seen nothing else of the latter.
func (p RecentPauses) updated(view *fsm.View, resumed RecentPauses, now time.Time, epoch time.Duration) RecentPauses {
	seen := make(RecentPauses)
	for _, pauses := range []RecentPauses{p, resumed} {
		for name, at := range pauses {
			if now.Sub(at) < (SilentEpochs+1)*epoch {
				seen[name] = LaterOf(seen[name], at)
			}
		}
	}
	for pause := range view.Pauses() {
		seen[fsm.TargetName(pause.GetTarget())] = now
	}
	return seen
}
