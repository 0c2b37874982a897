package watcher

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// NodeSchedule is what one beacon node has scheduled from Gloas on.
type NodeSchedule struct {
	Host string `json:"host"`
	// Read is false if the node has never served its configuration.
	Read bool `json:"read,omitempty"`
	// Gloas and Heze are zero if the node has no date for that fork.
	Gloas Fork `json:"gloas,omitzero"`
	Heze  Fork `json:"heze,omitzero"`
	// GasLimit is the proposers' default gas limit at the Gloas fork, or in the current epoch if
	// the fork has passed. It is 0 if the network schedules none.
	GasLimit uint64 `json:"gasLimit,omitempty"`
	// Unknown has the forks that the leader's version does not know, whenever they begin.
	Unknown []Fork `json:"unknown,omitempty"`
}

func (w *Watcher) scheduleOf(c *beaconapi.Client, rules *beaconapi.Schedule, present uint64) NodeSchedule {
	n := NodeSchedule{Host: c.Host, Read: true}
	for _, f := range rules.Forks {
		if f.Epoch > present+maxEpochsAhead {
			break
		}
		fork := Fork{f.Title(), f.Epoch, w.clock.StartOf(f.Epoch).UTC()}
		switch {
		case strings.EqualFold(fork.Name, beaconapi.Gloas):
			n.Gloas = fork
			n.GasLimit = rules.GasLimitIn(max(f.Epoch, present))
		case strings.EqualFold(fork.Name, beaconapi.Heze):
			n.Heze = fork
		case !fork.IsKnown() && len(n.Unknown) < maxForks:
			n.Unknown = append(n.Unknown, fork)
		}
	}
	return n
}

// maxEpochsAhead is how far ahead a fork may be scheduled, which is years on any network.
// Configurations also write "never" as a huge epoch, whose start time would overflow.
const maxEpochsAhead = 1_000_000

// readSchedules asks every beacon node that is not in fresh for its schedule. A node that does not
// answer keeps its last schedule. Nodes that are not synced are asked too, because a node that
// lacks a fork falls behind once the fork begins.
func (w *Watcher) readSchedules(
	ctx context.Context, last []NodeSchedule, fresh map[*beaconapi.Client]NodeSchedule,
) []NodeSchedule {
	ctx, cancel := context.WithTimeout(ctx, w.nodes.Config.Timeout/3)
	defer cancel()
	list := make([]NodeSchedule, len(w.nodes.Clients))
	var reading sync.WaitGroup
	for i, c := range w.nodes.Clients {
		list[i] = NodeSchedule{Host: c.Host}
		if i < len(last) && last[i].Host == c.Host {
			list[i] = last[i]
		}
		if schedule, isFresh := fresh[c]; isFresh {
			list[i] = schedule
			continue
		}
		reading.Go(func() {
			if c.CheckNetwork(ctx) != nil {
				return
			}
			if rules, err := c.Schedule(ctx); err == nil {
				list[i] = w.scheduleOf(c, rules, w.clock.EpochAt(time.Now()))
			}
		})
	}
	reading.Wait()
	return list
}

// Forks returns the current and the scheduled forks, as far as the outlook has them. It includes
// every fork that this version does not know, however far away it is, and can repeat a fork.
func (o Outlook) Forks() []Fork {
	all := slices.Concat([]Fork{o.Fork}, o.Scheduled)
	for _, n := range o.Nodes {
		all = append(all, n.Unknown...)
	}
	return all
}

// UnknownForks returns the forks that this version does not know and that begin no later than
// until, according to any beacon node's schedule.
func (o Outlook) UnknownForks(until time.Time) (unknown []Fork) {
	for _, f := range o.Forks() {
		listed := slices.ContainsFunc(unknown, func(other Fork) bool { return other.Name == f.Name })
		if f.Name != "" && !f.IsKnown() && !f.At.After(until) && !listed {
			unknown = append(unknown, f)
		}
	}
	return unknown
}

// ForkCheck says whether the chain runs forks that this version does not know.
type ForkCheck struct {
	// Asked is true once a beacon node has answered this node or an earlier leader, or once all
	// beacon nodes have failed to answer.
	Asked bool
	// Answered is true if a beacon node has answered.
	Answered bool
	// Unknown leaves out Izar, for which payments have a rule of their own. IsAfterIzar is true if
	// any beacon node's date for it has come.
	Unknown     []string
	IsAfterIzar bool
}

// CheckForks returns the unknown forks that have begun by now. It sends no request.
func (w *Watcher) CheckForks(now time.Time) ForkCheck {
	check := ForkCheck{Asked: w.outlookTried.Load()}
	s := w.Summary()
	if s == nil {
		return check
	}
	check.Answered = slices.ContainsFunc(s.Outlook.Nodes, func(n NodeSchedule) bool { return n.Read })
	check.Asked = check.Asked || check.Answered
	for _, f := range s.Outlook.UnknownForks(now) {
		if f.IsIzar() {
			check.IsAfterIzar = true
		} else {
			check.Unknown = append(check.Unknown, f.Name)
		}
	}
	return check
}

// SchedulesIzar reports whether any beacon node had a date for the Izar fork when it last answered.
// It sends no request. [Watcher.CheckForks] says whether one has ever answered.
func (w *Watcher) SchedulesIzar() bool {
	s := w.Summary()
	return s != nil && slices.ContainsFunc(s.Outlook.Forks(), Fork.IsIzar)
}

// SchedulesHeze reports whether any beacon node had a date for the Heze fork when it last answered.
// It sends no request.
func (w *Watcher) SchedulesHeze() bool {
	s := w.Summary()
	return s != nil && slices.ContainsFunc(s.Outlook.Nodes, func(n NodeSchedule) bool { return n.Heze.Name != "" })
}
