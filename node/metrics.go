package node

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/gauge"
)

type metrics struct {
	commands *prometheus.CounterVec
	// counters maps a commandKey to its counter in commands. This cache avoids building and hashing
	// the labels for every command.
	counters         sync.Map
	commandDuration  prometheus.Histogram
	entryCommands    prometheus.Histogram
	commitDuration   prometheus.Histogram
	applyDuration    prometheus.Histogram
	barrierDuration  prometheus.Histogram
	snapshotDuration *prometheus.HistogramVec
	candidacies      prometheus.Counter
	leaderChanges    prometheus.Counter
	gaveWay          prometheus.Counter
	lateLeaders      prometheus.Counter
	processorWait    prometheus.Counter
	commits          commitTimes
}

func newMetrics() *metrics {
	shortBuckets := prometheus.ExponentialBuckets(0.00025, 2, 16) // The last bucket ends at 8 s.
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "keysteward", Name: name, Help: help, Buckets: buckets,
		})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "keysteward", Name: name, Help: help})
	}
	return &metrics{
		commands: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "keysteward", Name: "commands_total",
			Help: "Commands that this node proposed as leader, by kind and outcome: " +
				"done, refused, not-written, unknown.",
		}, []string{"kind", "outcome"}),
		commandDuration: histogram("command_duration_seconds",
			"Time from proposing a command to its outcome.", shortBuckets),
		entryCommands: histogram("log_entry_commands",
			"Number of commands per log entry.", prometheus.ExponentialBuckets(1, 2, 9)),
		commitDuration: histogram("commit_duration_seconds",
			"Time from writing a log entry to its commit, on the leader.", shortBuckets),
		applyDuration: histogram("apply_duration_seconds", "Time to apply a log entry, on the leader.",
			prometheus.ExponentialBuckets(0.00001, 4, 10)),
		barrierDuration: histogram("read_barrier_duration_seconds",
			"Time that a linearizable read waits for its barrier.", shortBuckets),
		snapshotDuration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "keysteward",
			Name:      "snapshot_duration_seconds",
			Help:      "Time to write a snapshot, by result: done, failed.",
			Buckets:   prometheus.ExponentialBuckets(0.01, 3, 10),
		}, []string{"result"}),
		candidacies:   counter("candidacies_total", "Elections in which this node was a candidate."),
		leaderChanges: counter("leader_changes_total", "Leader changes that this node observed."),
		gaveWay: counter("leadership_given_up_total",
			"Times that this node gave up leadership because its disk was slow or hung."),
		lateLeaders: counter("late_leaders_total",
			"Elections that this node began because a majority found the leader silent or late."),
		processorWait: counter("processor_wait_seconds_total",
			"Time that a periodic task of this node has waited for a processor."),
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{
		m.commands, m.commandDuration, m.entryCommands, m.commitDuration, m.applyDuration,
		m.barrierDuration, m.snapshotDuration, m.candidacies, m.leaderChanges,
		m.gaveWay, m.lateLeaders, m.processorWait,
	}
}

type commandKey struct {
	body    reflect.Type
	outcome string
}

// countCommand increments the counter for the command's kind and outcome.
func (m *metrics) countCommand(cmd *fsmpb.Command, outcome string) {
	key := commandKey{reflect.TypeOf(cmd.GetBody()), outcome}
	counter, ok := m.counters.Load(key)
	if !ok {
		counter, _ = m.counters.LoadOrStore(key, m.commands.WithLabelValues(kindOf(cmd), outcome))
	}
	counter.(prometheus.Counter).Inc()
}

// observeEntry records the metrics of one log entry: its number of commands, and how long it took
// to commit and apply.
func (m *metrics) observeEntry(commands int, timing entryTiming) {
	m.entryCommands.Observe(float64(commands))
	if !timing.began.IsZero() {
		m.commitDuration.Observe(timing.began.Sub(timing.enqueued).Seconds())
		m.commits.observe(timing.began, timing.began.Sub(timing.enqueued))
		m.applyDuration.Observe(timing.ended.Sub(timing.began).Seconds())
	}
}

func (m *metrics) observeSnapshot(err error, took time.Duration) {
	if m == nil {
		return
	}
	result := "done"
	if err != nil {
		result = "failed"
	}
	m.snapshotDuration.WithLabelValues(result).Observe(took.Seconds())
}

// watchElections counts elections and updates the leaderSignal until the node closes. It can miss
// events, because Raft drops them when the channel is full.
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
			case <-n.replica.sessionBegun:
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

var (
	descTerm      = gauge.Desc("term", "Raft term of this node.")
	descSession   = gauge.Desc("session", "Number of the newest leadership session that this node has applied.")
	descCommitted = gauge.Desc("commit_index", "Highest Raft index that this node knows to be committed.")
	descContact   = gauge.Desc("leader_contact_age_seconds",
		"Time since the last message from the leader; 0 on the leader, missing before the first message.")
	descEntries = gauge.Desc("log_entries",
		"Log entries on this node's disk; entries covered by a snapshot are deleted later.")
	descSnapIndex = gauge.Desc("snapshot_index", "Raft index of this node's newest snapshot.")
	descSnapSize  = gauge.Desc("snapshot_size_bytes", "Size of this node's newest snapshot.")
	descSnapTime  = gauge.Desc("snapshot_timestamp_seconds",
		"Unix time at which this node's newest snapshot was created.")
	descFiles = gauge.Desc("data_size_bytes",
		"Size of the data folder, by content: log, snapshots, deposit-events, pq-caches, other.", "file")
	descHangs = gauge.Desc("disk_hangs", "1 while the disk of the data folder is unresponsive.")
	descSync  = gauge.Desc("disk_sync_seconds",
		"Median sync duration of the last five writes to the data folder.")
	descPatience = gauge.Desc("timeout_factor",
		"Factor by which this node has lengthened its heartbeat timeout because of overload.")
	descMembers = gauge.Desc("members", "Members in this node's Raft configuration, by vote: yes, no.", "vote")
	descLag     = gauge.Desc("member_lag_entries",
		"Log entries that a member has not applied yet. Reported by the leader.", "member")
	descSilent = gauge.Desc("member_silent",
		"1 if a member did not answer the leader's last request. Reported by the leader.", "member")
)

// Metrics returns the collector of the node's counters and gauges.
func (n *Node) Metrics() prometheus.Collector { return collector{n} }

type collector struct{ n *Node }

// Describe implements prometheus.Collector.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range c.n.metrics.all() {
		m.Describe(ch)
	}
	gauges := []*prometheus.Desc{
		descTerm, descSession, descCommitted, descContact, descEntries, descSnapIndex, descSnapSize,
		descSnapTime, descFiles, descHangs, descMembers, descLag, descSilent, descPatience, descSync,
	}
	for _, d := range gauges {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	for _, m := range c.n.metrics.all() {
		m.Collect(ch)
	}
	emit := gauge.To(ch)
	s := c.n.Status()
	emit(descTerm, float64(s.Term))
	emit(descSession, float64(c.n.View().Meta().GetSession()))
	emit(descCommitted, float64(s.CommitIndex))
	emit(descPatience, float64(c.n.raft.Patience()))
	if s.LastContact >= 0 {
		emit(descContact, s.LastContact.Seconds())
	}
	voters := 0
	for _, p := range s.Peers {
		if p.Voter {
			voters++
		}
		if s.IsLeader && p.Lag >= 0 {
			emit(descLag, float64(p.Lag), p.ID)
		}
		if s.IsLeader {
			emit(descSilent, gauge.OneIf(p.Silent), p.ID)
		}
	}
	emit(descMembers, float64(voters), "yes")
	emit(descMembers, float64(len(s.Peers)-voters), "no")
	c.collectDisk(emit)
}

func (c collector) collectDisk(emit gauge.Tell) {
	first, err1 := c.n.folder.Log.FirstIndex()
	last, err2 := c.n.folder.Log.LastIndex()
	if err1 == nil && err2 == nil { // Both calls fail once the log is closed.
		entries := 0.0
		if last > 0 {
			entries = float64(last-first) + 1
		}
		emit(descEntries, entries)
	}
	emit(descSync, c.n.raft.SyncTime().Seconds())
	hangs := c.n.DiskHangs() != nil
	emit(descHangs, gauge.OneIf(hangs))
	if hangs {
		return // Reading the data folder could block the scrape.
	}
	if list, err := c.n.folder.Snapshots.List(); err == nil && len(list) > 0 {
		// The newest snapshot comes first.
		emit(descSnapIndex, float64(list[0].Index))
		emit(descSnapSize, float64(list[0].Size))
		if at, ok := snapshotTime(list[0].ID); ok {
			emit(descSnapTime, float64(at.UnixMilli())/1000)
		}
	}
	for name, size := range datadir.Sizes(c.n.cfg.DataDir) {
		emit(descFiles, float64(size), name)
	}
}

// LastSnapshot returns when the newest snapshot was created, or the zero time if there is none or
// the disk hangs.
func (n *Node) LastSnapshot() time.Time {
	if n.DiskHangs() != nil {
		return time.Time{}
	}
	if list, err := n.folder.Snapshots.List(); err == nil && len(list) > 0 {
		if at, ok := snapshotTime(list[0].ID); ok {
			return at.UTC()
		}
	}
	return time.Time{}
}

// snapshotTime reads the creation time from a snapshot ID, which has the form
// TERM-INDEX-MILLISECONDS.
func snapshotTime(id string) (at time.Time, ok bool) {
	ms, err := strconv.ParseInt(id[strings.LastIndexByte(id, '-')+1:], 10, 64)
	return time.UnixMilli(ms), err == nil
}

// CommitMinute summarizes the log entries that this node committed as leader during one minute.
type CommitMinute struct {
	Start       time.Time
	Entries     int64
	Median, P99 time.Duration
}

// The histogram's buckets range from 10 µs to 38 s. Each upper bound is 10 % above the previous
// one.
const (
	firstCommitBucket = 10 * time.Microsecond
	commitBucketRatio = 1.1
	commitBuckets     = 160
)

// commitTimes holds a histogram for each minute of the last hour.
type commitTimes struct {
	mu      sync.Mutex
	minutes [60]commitHistogram
}

type commitHistogram struct {
	start   time.Time
	entries int64
	buckets [commitBuckets]int32
}

func (c *commitTimes) observe(now time.Time, took time.Duration) {
	bucket := int(math.Ceil(math.Log(max(1, float64(took)/float64(firstCommitBucket))) / math.Log(commitBucketRatio)))
	start := now.UTC().Truncate(time.Minute)
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.minutes[start.Minute()]
	if !h.start.Equal(start) {
		*h = commitHistogram{start: start}
	}
	h.entries++
	h.buckets[min(bucket, commitBuckets-1)]++
}

// lastHour returns the statistics of each minute in the last hour that had commits, oldest first.
func (c *commitTimes) lastHour(now time.Time) (list []CommitMinute) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ago := len(c.minutes) - 1; ago >= 0; ago-- {
		start := now.UTC().Truncate(time.Minute).Add(-time.Duration(ago) * time.Minute)
		if h := &c.minutes[start.Minute()]; h.start.Equal(start) {
			list = append(list, CommitMinute{
				Start: start, Entries: h.entries, Median: h.percentile(50), P99: h.percentile(99),
			})
		}
	}
	return list
}

func (h *commitHistogram) percentile(p int64) time.Duration {
	bucket := 0
	for sum := int64(h.buckets[0]); sum*100 < h.entries*p; sum += int64(h.buckets[bucket]) {
		bucket++
	}
	return time.Duration(float64(firstCommitBucket) * math.Pow(commitBucketRatio, float64(bucket)))
}

// Commits returns commit statistics for each minute of the last hour, oldest first. It omits the
// minutes in which this node committed nothing.
func (n *Node) Commits() []CommitMinute { return n.metrics.commits.lastHour(time.Now()) }
