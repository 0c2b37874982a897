package watcher

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// Forks returns the current and the scheduled forks, as far as the outlook has them. It includes
// every fork that this version does not know, however far away it is, and can repeat a fork.
func (o Outlook) Forks() []Fork {
	all := slices.Concat([]Fork{o.Fork}, o.Scheduled)
	for _, n := range o.Nodes {
		all = append(all, n.Unknown...)
	}
	return all
}

// SchedulesIzar reports whether any beacon node had a date for the Izar fork when it last answered.
// It sends no request. [Watcher.CheckForks] says whether one has ever answered.
func (w *Watcher) SchedulesIzar() bool {
	s := w.Summary()
	isIzar := func(f Fork) bool { return strings.EqualFold(f.Name, beaconapi.Izar) }
	return s != nil && slices.ContainsFunc(s.Outlook.Forks(), isIzar)
}
