package node

import (
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
	"github.com/keysteward/keysteward/node/internal/datadir"
)

var (
	descTerm      = gauge.Desc("term", "Raft term of this node.")
	descSession   = gauge.Desc("session", "Number of the newest leadership session that this node has applied.")
	descCommitted = gauge.Desc("commit_index", "Highest Raft index that this node knows to be committed.")
	descContact   = gauge.Desc("leader_contact_age_seconds",
		"Time since the last message from the leader; 0 on the leader, missing before the first message.")
	descEntries   = gauge.Desc("log_entries", "Log entries on this node's disk; entries covered by a snapshot are deleted later.")
	descSnapIndex = gauge.Desc("snapshot_index", "Raft index of this node's newest snapshot.")
	descSnapSize  = gauge.Desc("snapshot_size_bytes", "Size of this node's newest snapshot.")
	descSnapTime  = gauge.Desc("snapshot_timestamp_seconds", "Unix time at which this node's newest snapshot was created.")
	descFiles     = gauge.Desc("data_size_bytes", "Size of the data folder, by content: log, snapshots, deposit-events, other.", "file")
	descHangs     = gauge.Desc("disk_hangs", "1 while the disk of the data folder does not answer.")
	descSync      = gauge.Desc("disk_sync_seconds", "Time of a sync in the data folder: the median of the last five writes.")
	descPatience  = gauge.Desc("timeout_factor", "Factor by which this node has lengthened its heartbeat timeout because of overload.")
	descMembers   = gauge.Desc("members", "Members in this node's Raft configuration, by vote: yes, no.", "vote")
	descLag       = gauge.Desc("member_lag_entries", "Log entries that a member has not applied yet, on the leader.", "member")
	descSilent    = gauge.Desc("member_silent", "1 if a member did not answer the leader's last request, on the leader.", "member")
)

// Metrics returns the collector of the node's counters and gauges.
func (n *Node) Metrics() prometheus.Collector { return collector{n} }

type collector struct{ n *Node }

// Describe implements prometheus.Collector.
func (c collector) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range c.n.metrics.all() {
		m.Describe(ch)
	}
	for _, d := range []*prometheus.Desc{
		descTerm, descSession, descCommitted, descContact, descEntries, descSnapIndex, descSnapSize, descSnapTime, descFiles, descHangs,
		descMembers, descLag, descSilent, descPatience, descSync,
	} {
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
	if list, err := c.n.folder.Snapshots.List(); err == nil && len(list) > 0 { // The newest snapshot comes first.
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

// LastSnapshot returns when the newest snapshot was created, or the zero time if there is none or the disk hangs.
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

// snapshotTime reads the creation time from a snapshot ID, which has the form TERM-INDEX-MILLISECONDS.
func snapshotTime(id string) (at time.Time, ok bool) {
	ms, err := strconv.ParseInt(id[strings.LastIndexByte(id, '-')+1:], 10, 64)
	return time.UnixMilli(ms), err == nil
}
