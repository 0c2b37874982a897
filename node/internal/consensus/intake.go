package consensus

import (
	"errors"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// This file checks a leader's entries and snapshots before Raft gets them. A request can be
// repeated, or arrive after a later one on another connection, and the library then takes back
// state or members. DESIGN.md lists the reports.

var errCandidate = errors.New("this member is a candidate, and accepts no change of members until its election ends")

func canChangeLog(request any) bool {
	switch request.(type) {
	case *raft.AppendEntriesRequest:
		return !isHeartbeat(request)
	case *raft.InstallSnapshotRequest:
		return true
	}
	return false
}

// takeIn answers a request that can change the log. It must not be called concurrently.
func (r *Raft) takeIn(request any, data io.Reader) (any, error) {
	switch q := request.(type) {
	case *raft.AppendEntriesRequest:
		return r.takeEntries(q)
	case *raft.InstallSnapshotRequest:
		return r.takeSnapshot(q, data)
	}
	return r.trans.call(request, data)
}

func (r *Raft) takeEntries(q *raft.AppendEntriesRequest) (any, error) {
	// The library would also commit this node's entries after those that the request has compared.
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, q.PrevLogEntry+uint64(len(q.Entries)))
	if q.PrevLogEntry <= r.AppliedIndex() { // No snapshot is beyond that index, which is cheaper to get.
		skipCovered(q, r.lastSnapshot())
	}
	if slices.ContainsFunc(q.Entries, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration }) {
		if _, err := r.follow(q.RPCHeader, q.Term); err != nil {
			return nil, err
		}
	}
	return r.trans.call(q, nil)
}

// skipCovered removes from a request what a snapshot covers, including the previous entry. Those
// entries are committed, so every leader has the same. The library would look for them in the log,
// which may lack them or still have others in their place.
func skipCovered(q *raft.AppendEntriesRequest, snapshot position) {
	last := position{q.PrevLogTerm, q.PrevLogEntry}
	rest := q.Entries
	for ; len(rest) > 0 && rest[0].Index <= snapshot.index; rest = rest[1:] {
		last = position{rest[0].Term, rest[0].Index}
	}
	if snapshot.covers(last) {
		q.PrevLogEntry, q.PrevLogTerm, q.Entries = 0, 0, rest
	}
}

// covers reports whether a log that ends at p can contain an entry.
func (p position) covers(entry position) bool {
	return entry == p || entry.index < p.index && entry.term <= p.term
}

// takeSnapshot installs a snapshot only if this node lacks its last entry. Otherwise the node has
// all that is in the snapshot, and perhaps more, so the leader can continue after it.
func (r *Raft) takeSnapshot(q *raft.InstallSnapshotRequest, data io.Reader) (any, error) {
	a, err := r.follow(q.RPCHeader, q.Term)
	if err != nil {
		return nil, err
	}
	if !a.Success || r.hasEntry(position{q.LastLogTerm, q.LastLogIndex}) {
		return &raft.InstallSnapshotResponse{RPCHeader: a.RPCHeader, Term: a.Term, Success: a.Success}, nil
	}
	response, err := r.trans.call(q, data)
	if installed, ok := response.(*raft.InstallSnapshotResponse); ok && installed.Success {
		// The library keeps the old log, whose last entries may never have been committed. As a
		// leader, this node would send them to a member that is far behind.
		err = r.deleteThrough(q.LastLogIndex)
	}
	return response, err
}

func (r *Raft) hasEntry(p position) bool {
	var entry raft.Log
	return r.lastSnapshot().covers(p) || r.cache.GetLog(p.index, &entry) == nil && entry.Term == p.term
}

func (r *Raft) deleteThrough(index uint64) error {
	first, err := r.cache.FirstIndex()
	if err != nil || first == 0 || first > index {
		return err
	}
	return r.cache.DeleteRange(first, index)
}

// follow precedes each request that can change the members. It passes a heartbeat of the sender to
// Raft, and returns an error if this node remains a candidate. A candidate would ask the new voters
// for their votes, but count a majority of the former ones.
func (r *Raft) follow(sender raft.RPCHeader, term uint64) (*raft.AppendEntriesResponse, error) {
	response, err := r.trans.call(&raft.AppendEntriesRequest{RPCHeader: sender, Term: term}, nil)
	a, _ := response.(*raft.AppendEntriesResponse)
	if err == nil && a.Success && r.State() == raft.Candidate {
		return nil, errCandidate
	}
	return a, err
}
