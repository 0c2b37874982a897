package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// This file keeps overload from causing elections. Replacing a busy leader does not help, because its successor gets the same
// load and must first repeat its work. So each node multiplies its timeouts by a factor, its patience. T stands for the
// configured heartbeat timeout.
//
//	patience               when
//	is 1                   normally
//	doubles                a leader's heartbeat is late within 10T after its predecessor was late
//	is halved again        60T after its last change
//	is maxPatience         while the node itself lacks processor time (processorwaits.go)
//
// Patience applies to all that ends a term by a timeout: the judgment of heartbeats (lateleader.go), Raft's heartbeat and
// election timeouts, the leader's lease (lease.go), and the leader's wait for its disk (giveway.go).
//
// These invariants hold:
//
//  1. A leader whose process has ended is replaced at once, because that needs no timeout (failover.go).
//  2. A leader that falls silent without having been late adds no patience. So each of several lost machines costs the same.
//  3. A leader sends its heartbeats at the usual rate, so the members need not agree on their patience.
//  4. A silent leader is replaced after about 2T at most, unless all followers are more patient. A single patient one may
//     just be catching up.
//
// Raft's safety depends on no timeout.

const (
	// maxPatience keeps the default heartbeat timeout below the 2.5 s that a signing request may take.
	maxPatience = 4
	// successorWindow and patientFor are in heartbeat timeouts.
	successorWindow = 10
	patientFor      = 60
)

// lateTerms derives patience from the terms whose leaders were late.
type lateTerms struct {
	heartbeatTimeout time.Duration
	patience         int64
	changedAt        time.Time
	// lastTerm is the last term whose leader was late, and lastAt is when this node last found that.
	lastTerm uint64
	lastAt   time.Time
}

// observe records whether the leader of the current term has been late recently, and returns the resulting patience.
func (l *lateTerms) observe(now time.Time, term uint64, late bool) int64 {
	followsLateLeader := term > l.lastTerm && now.Sub(l.lastAt) < successorWindow*l.heartbeatTimeout
	switch {
	case late && followsLateLeader:
		l.patience = min(2*l.patience, maxPatience)
		l.changedAt = now
	case now.Sub(l.changedAt) >= patientFor*l.heartbeatTimeout:
		l.patience = max(l.patience/2, 1)
		l.changedAt = now
	}
	if late {
		l.lastTerm = term
		l.lastAt = now
	}
	return l.patience
}

// keepTime makes the ticks by which this node measures its own delays and the leader's, and adjusts its patience, until the
// context ends.
func (r *Raft) keepTime(ctx context.Context) {
	interval := r.cfg.HeartbeatTimeout / ticksPerTimeout
	terms := lateTerms{heartbeatTimeout: r.cfg.HeartbeatTimeout, patience: 1}
	for tick := int64(0); ; tick++ {
		due := time.Now().Add(interval)
		if sleep.For(ctx, interval) != nil {
			return
		}
		delay := max(0, time.Since(due))
		r.processor.tick(interval, delay)
		r.cfg.Host.WaitedForProcessor(delay)

		term := r.CurrentTerm()
		patience := terms.observe(time.Now(), term, r.trans.heartbeats.wasLate(term))
		if r.processor.starved() {
			patience = maxPatience
		}
		r.trans.patience.Store(patience)
		r.setRaftTimeouts()
		if tick%patience == 0 {
			r.trans.heartbeats.tick()
		} else {
			r.trans.heartbeats.skipTick()
		}
	}
}

// Patience returns the factor by which this node lengthens its timeouts.
func (r *Raft) Patience() int64 { return r.trans.patience.Load() }

// UnfitTimeoutFactor multiplies the election timeout of a node that should not lead, so that other nodes tend to win elections.
const UnfitTimeoutFactor = 4

// SetUnfit says whether other nodes should lead instead of this one.
func (r *Raft) SetUnfit(unfit bool) {
	r.shouldNotLead.Store(unfit)
	r.setRaftTimeouts()
}

// watchRole adjusts the timeouts as soon as this node's role changes, until the context ends.
func (r *Raft) watchRole(ctx context.Context) {
	changes := make(chan raft.Observation, 1)
	observer := raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, isRole := o.Data.(raft.RaftState)
		return isRole
	})
	r.RegisterObserver(observer)
	defer r.DeregisterObserver(observer)
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes:
			r.setRaftTimeouts()
		}
	}
}

// setRaftTimeouts gives Raft the timeouts for this node's patience, role and fitness to lead.
func (r *Raft) setRaftTimeouts() {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	old := r.ReloadableConfig()
	next := old
	next.HeartbeatTimeout = r.trans.patiently(r.cfg.HeartbeatTimeout)
	next.ElectionTimeout = max(r.cfg.ElectionTimeout, next.HeartbeatTimeout)
	if r.shouldNotLead.Load() {
		next.ElectionTimeout *= UnfitTimeoutFactor
	}
	if r.State() == raft.Leader { // A leader derives the interval of its heartbeats from this timeout.
		next.HeartbeatTimeout = r.cfg.HeartbeatTimeout
	}
	if next == old {
		return
	}
	if err := r.ReloadConfig(next); err != nil {
		r.log.Warn("cannot change Raft's timeouts", "error", err)
	}
}

func (t *transport) isPatient() bool { return t.patience.Load() > 1 }

// patiently multiplies a timeout by this node's patience.
func (t *transport) patiently(timeout time.Duration) time.Duration {
	return time.Duration(t.patience.Load() * int64(timeout))
}
