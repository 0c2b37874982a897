package facts

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// Chain returns the newest summary of duties on the chain that any member has reported, or nil if
// there is none.
func (r *Reports) Chain() (newest *watcher.Summary) {
	for _, report := range r.All() {
		if s := report.Chain; s != nil && (newest == nil || s.IsNewerThan(newest)) {
			newest = s
		}
	}
	return newest
}

// summaryMaxAgeEpochs is the number of epochs after which a summary of validator duties counts as
// outdated. The count starts at the end of the summarized epoch. Normally the next summary arrives
// after two epochs.
const summaryMaxAgeEpochs = 4

// MissReason returns why a group of keys missed duties. If the keys did not sign, it uses the
// members' reports to tell whether the remote signer refused the pod's requests or was never asked.
func (f *Facts) MissReason(g duty.Group) wire.MissReason {
	refusedInEpoch := func(r wire.SigningRefusals) bool {
		isOfPod := r.Namespace == g.Namespace && r.Pod == g.Pod
		return isOfPod && r.First.Before(f.Chain.Ended) && r.Last.After(f.Chain.Began)
	}
	switch {
	case g.Why != duty.WhyNotSigned:
		return wire.MissReason(g.Why)
	case g.Pod == "":
		return wire.MissReasonNotSigned
	case slices.ContainsFunc(f.Refusals, refusedInEpoch):
		return wire.MissReasonRefused
	}
	return wire.MissReasonNotAsked
}

// gloasDate returns the latest date of Gloas that this version or a beacon node knows. It returns
// the zero value if no date is known.
func gloasDate(s *Settings, o watcher.Outlook) (published watcher.Fork) {
	if !s.GloasAt.IsZero() && s.Epoch > 0 {
		epoch := uint64(max(0, s.GloasAt.Sub(s.Genesis)/s.Epoch))
		published = watcher.Fork{Name: Gloas, Epoch: epoch, At: s.GloasAt}
	}
	return latestDate(o, Gloas, published)
}

// latestDate returns the latest of the published date of a fork and those of the beacon nodes,
// because a fork is only ever postponed.
func latestDate(o watcher.Outlook, name string, published watcher.Fork) watcher.Fork {
	latest := published
	for _, n := range o.Nodes {
		if own := ForkOfNode(n, name); own.At.After(latest.At) {
			latest = own
		}
	}
	return latest
}

// These are the names of the forks that operators must prepare for.
const (
	Gloas = "Gloas"
	Heze  = "Heze"
	Izar  = "Izar"
)

// ForkOfNode returns the date that a beacon node has for one of these forks, or the zero value.
func ForkOfNode(n watcher.NodeSchedule, name string) watcher.Fork {
	// A leader before 0.13.0 lists Heze as an unknown fork.
	for _, fork := range slices.Concat([]watcher.Fork{n.Gloas, n.Heze}, n.Unknown) {
		if fork.Name == name {
			return fork
		}
	}
	return watcher.Fork{}
}

// HezeDate returns the latest date of Heze that a beacon node knows, or the zero value.
func (f *Facts) HezeDate() watcher.Fork { return latestDate(f.Outlook, Heze, watcher.Fork{}) }

// NearForks returns those of Gloas and Heze that are at most two weeks in the future or in the
// past. A chain that starts with a fork at genesis has nothing to prepare for it.
func (f *Facts) NearForks() []watcher.Fork {
	return slices.DeleteFunc([]watcher.Fork{f.Gloas, f.HezeDate()}, func(w watcher.Fork) bool { return !f.isNear(w) })
}

// IsGloasNear reports whether Gloas is among [Facts.NearForks].
func (f *Facts) IsGloasNear() bool { return f.isNear(f.Gloas) }

func (f *Facts) isNear(fork watcher.Fork) bool {
	return fork.Epoch > 0 && fork.At.Sub(f.At).Abs() <= watcher.ForkNotice
}

// outlookAt advances the outlook to the time now. The outlook is what the leader last read about
// forks, finality and queued deposits. Scheduled forks whose time has come take effect, and
// outdated data about finality is dropped.
func outlookAt(o watcher.Outlook, now time.Time, epoch time.Duration) watcher.Outlook {
	for len(o.Scheduled) > 0 && !o.Scheduled[0].At.After(now) {
		o.Fork = o.Scheduled[0]
		o.Scheduled = o.Scheduled[1:]
	}
	if now.Sub(o.Finality.At) > summaryMaxAgeEpochs*epoch {
		o.Finality = watcher.Finality{}
	}
	return o
}

// ReadsChain reports whether missed duties on the chain would raise an item now.
func (f *Facts) ReadsChain() bool {
	return f.Chain != nil && f.At.Sub(f.Chain.Ended) < summaryMaxAgeEpochs*f.Epoch
}

// withoutLastEpoch returns what stays correct of an outdated summary: the totals of the day.
func withoutLastEpoch(old *watcher.Summary) *watcher.Summary {
	if old == nil {
		return nil
	}
	return &watcher.Summary{
		Epoch:          old.Epoch,
		Began:          old.Began,
		Ended:          old.Ended,
		Hours:          old.Hours,
		Missed:         old.Missed,
		Mispaid:        old.Mispaid,
		WithoutPayload: old.WithoutPayload,
		Streaks:        old.Streaks,
	}
}
