package node

import (
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type metrics struct {
	commands *prometheus.CounterVec
	// counters maps a commandKey to its counter in commands. This cache avoids building and hashing the labels for every
	// command.
	counters      sync.Map
	commandTook   prometheus.Histogram
	entryCommands prometheus.Histogram
	commitTook    prometheus.Histogram
	applyTook     prometheus.Histogram
	barrierTook   prometheus.Histogram
	snapshotTook  *prometheus.HistogramVec
	candidacies   prometheus.Counter
	leaderChanges prometheus.Counter
	gaveWay       prometheus.Counter
	lateLeaders   prometheus.Counter
	processorWait prometheus.Counter
	commits       commitTimes
}

func newMetrics() *metrics {
	quick := prometheus.ExponentialBuckets(0.00025, 2, 16) // The last bucket ends at 8 s.
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "keysteward", Name: name, Help: help, Buckets: buckets})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "keysteward", Name: name, Help: help})
	}
	return &metrics{
		commands: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "commands_total",
			Help: "Commands that this node proposed as leader, by kind and outcome: done, refused, not-written, unknown.",
		}, []string{"kind", "outcome"}),
		commandTook:   histogram("command_duration_seconds", "Time from proposing a command to its outcome.", quick),
		entryCommands: histogram("log_entry_commands", "Commands that share a log entry.", prometheus.ExponentialBuckets(1, 2, 9)),
		commitTook:    histogram("commit_duration_seconds", "Time from writing a log entry to its commit, on the leader.", quick),
		applyTook: histogram("apply_duration_seconds", "Time to apply a log entry, on the leader.",
			prometheus.ExponentialBuckets(0.00001, 4, 10)),
		barrierTook: histogram("read_barrier_duration_seconds", "Time that a linearizable read waits for its barrier.", quick),
		snapshotTook: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "keysteward", Name: "snapshot_duration_seconds",
			Help: "Time to write a snapshot, by result: done, failed.", Buckets: prometheus.ExponentialBuckets(0.01, 3, 10),
		}, []string{"result"}),
		candidacies:   counter("candidacies_total", "Elections in which this node was a candidate."),
		leaderChanges: counter("leader_changes_total", "Leader changes that this node observed."),
		gaveWay:       counter("leadership_given_up_total", "Times that this node gave up leadership because its disk was slow or hung."),
		lateLeaders:   counter("late_leaders_total", "Elections that this node began because a majority found the leader silent or late."),
		processorWait: counter("processor_wait_seconds_total", "Time that a periodic task of this node has waited for a processor."),
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{
		m.commands, m.commandTook, m.entryCommands, m.commitTook, m.applyTook, m.barrierTook, m.snapshotTook, m.candidacies, m.leaderChanges,
		m.gaveWay, m.lateLeaders, m.processorWait,
	}
}

type commandKey struct {
	body    reflect.Type
	outcome string
}

// command increments the counter for the command's kind and outcome.
func (m *metrics) command(cmd *fsmpb.Command, outcome string) {
	key := commandKey{reflect.TypeOf(cmd.GetBody()), outcome}
	counter, ok := m.counters.Load(key)
	if !ok {
		counter, _ = m.counters.LoadOrStore(key, m.commands.WithLabelValues(kindOf(cmd), outcome))
	}
	counter.(prometheus.Counter).Inc()
}

// entry records the metrics of one log entry: its number of commands, and how long it took to commit and apply.
func (m *metrics) entry(commands int, timing entryTiming) {
	m.entryCommands.Observe(float64(commands))
	if !timing.began.IsZero() {
		m.commitTook.Observe(timing.began.Sub(timing.enqueued).Seconds())
		m.commits.observe(timing.began, timing.began.Sub(timing.enqueued))
		m.applyTook.Observe(timing.ended.Sub(timing.began).Seconds())
	}
}

func (m *metrics) snapshot(err error, took time.Duration) {
	if m == nil {
		return
	}
	result := "done"
	if err != nil {
		result = "failed"
	}
	m.snapshotTook.WithLabelValues(result).Observe(took.Seconds())
}

// watchElections counts elections and updates the leaderSignal until the node closes. It can miss events, because Raft drops
// them when the channel is full.
func (n *Node) watchElections() {
	seen := make(chan raft.Observation, 64)
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.RaftState, raft.LeaderObservation:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	n.running.Go(func() {
		defer n.raft.DeregisterObserver(observer)
		last := raft.ServerID("")
		for {
			select {
			case <-n.ctx.Done():
				return
			case <-n.replica.begun:
				n.noteLeader()
			case o := <-seen:
				n.noteLeader()
				switch data := o.Data.(type) {
				case raft.RaftState:
					if data == raft.Candidate {
						n.metrics.candidacies.Inc()
					}
				case raft.LeaderObservation:
					if data.LeaderID != "" && data.LeaderID != last {
						last = data.LeaderID
						n.metrics.leaderChanges.Inc()
					}
				}
			}
		}
	})
}
