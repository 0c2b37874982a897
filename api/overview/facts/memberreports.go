package facts

import (
	"iter"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/relay"
)

// Reachable iterates over the reachable members and their reports. The last report of an
// unreachable member is never replaced, so the problems in it would never end.
func (f *Facts) Reachable() iter.Seq2[wire.MemberFigures, MemberReport] {
	return func(yield func(wire.MemberFigures, MemberReport) bool) {
		for _, m := range f.Cluster.Members {
			if m.State != wire.MemberStateUnreachable && !yield(m, f.Reports[m.ID]) {
				return
			}
		}
	}
}

// Signers iterates over the names and reports of the reachable members that have a remote signer.
func (f *Facts) Signers() iter.Seq2[string, confirm.Report] {
	return func(yield func(string, confirm.Report) bool) {
		for m, r := range f.Reachable() {
			if r.Signer && !yield(m.Name, r.Confirmation) {
				return
			}
		}
	}
}

// ClientNotes returns what the reachable members report about validator clients. A pod can have
// several notes.
func (f *Facts) ClientNotes() (notes []signer.ClientNote) {
	for _, m := range f.Cluster.Members {
		if r := f.Reports[m.ID]; !r.Unreachable {
			notes = append(notes, r.Clients...)
		}
	}
	return notes
}

// SeedUse returns the latest sign of another holder of the seed that any member has reported, or
// nil. Former leaders count too, even if they are unreachable, because a new leader needs time to
// find it again.
func (f *Facts) SeedUse() *deposits.SeedUse { return newestSeedUse(f.Reports, relay.Forever, f.At) }

func newestSeedUse(reports map[string]MemberReport, lifetime time.Duration, now time.Time) *deposits.SeedUse {
	var newest relay.Table[struct{}, *deposits.SeedUse]
	for _, r := range reports {
		if use := r.SeedUse; use != nil {
			// A deposit in a pruned block has no time, and counts as very old.
			newest.Add(struct{}{}, relay.Of(use, duty.LaterOf(use.At, time.Unix(0, 0)), lifetime), now)
		}
	}
	return newest.Get(struct{}{}, now).Value
}

// IsSeedUseRecent reports whether [Facts.SeedUse] is from the last day.
func (f *Facts) IsSeedUseRecent() bool {
	use := f.SeedUse()
	return use != nil && f.At.Sub(use.At) <= pastEventRetention
}

// Coverage returns the leader's report of how well pods serve the keys of each shared pool. During
// a change of leader, it returns that of the former leader.
func (f *Facts) Coverage() []shares.Coverage {
	if reported := f.Reports[f.Cluster.Leader].Coverage; reported != nil {
		return reported
	}
	return f.lastCoverage.pools
}

// coverageRetention is longer than an election, and a new leader's wait for the reports of all
// pods. It is limited because a node that is cut off would never learn of a repair.
const coverageRetention = 2 * time.Minute

// lastCoverage is the last coverage that a leader has reported.
type lastCoverage struct {
	pools []shares.Coverage
	at    time.Time
}

func (l lastCoverage) updated(f *Facts) lastCoverage {
	if reported := f.Reports[f.Cluster.Leader].Coverage; reported != nil {
		return lastCoverage{pools: reported, at: f.At}
	}
	l.pools = slices.DeleteFunc(slices.Clone(l.pools), func(c shares.Coverage) bool {
		return f.At.Sub(l.at) > coverageRetention || f.View.Pool(c.Pool).GetSettings().GetCopies() == 0
	})
	return l
}

// ResultsOf returns the results that the leader has collected for a pod of a shared pool. It
// returns nil if there are none, or if the pod is paused, because a pause has its own item.
func (f *Facts) ResultsOf(view *fsm.View, pool string, m *fsmpb.PoolPod) *shares.Results {
	i := slices.IndexFunc(f.Coverage(), func(c shares.Coverage) bool { return c.Pool == pool })
	if i < 0 || m == nil || view.FirstPause(fsm.TargetsOfPod(m.GetPod(), pool)) != nil {
		return nil
	}
	return f.Coverage()[i].ResultsOf(m.GetPod())
}
