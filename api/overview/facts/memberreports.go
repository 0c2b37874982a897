package facts

import (
	"iter"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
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

// Coverage returns the leader's report of how well pods serve the keys of each shared pool.
func (f *Facts) Coverage() []shares.Coverage { return f.Reports[f.Cluster.Leader].Coverage }

// ResultsOf returns the results that the leader has collected for a pod of a shared pool. It
// returns nil if there are none, or if the pod is paused, because a pause has its own item.
func (f *Facts) ResultsOf(view *fsm.View, pool string, m *fsmpb.PoolPod) *shares.Results {
	i := slices.IndexFunc(f.Coverage(), func(c shares.Coverage) bool { return c.Pool == pool })
	if i < 0 || m == nil || view.FirstPause(fsm.TargetsOfPod(m.GetPod(), pool)) != nil {
		return nil
	}
	return f.Coverage()[i].ResultsOf(m.GetPod())
}
