package consensus

import "github.com/hashicorp/raft"

// maxSkipped limits how many log entries beforeNextCommand reads while it searches for a command
// among other entries, such as barriers.
const maxSkipped = 64

// AppliedThrough returns the index up to which the log is applied, given a function that returns
// the index of the last command that the state machine has applied. The library's AppliedIndex is
// not exact: it also counts entries that are still queued for the state machine. After a restart,
// applying those entries can take many seconds.
func (r *Raft) AppliedThrough(lastCommand func() uint64) uint64 {
	queued := r.AppliedIndex()
	return beforeNextCommand(r.cache, lastCommand(), queued)
}

// FirstCommitIndex returns the first commit index that a leader has sent to this node, or 0 if none
// has arrived.
func (r *Raft) FirstCommitIndex() uint64 { return r.trans.firstCommitIndex.Load() }

// beforeNextCommand returns the index up to which the log counts as applied. It starts at applied,
// and advances toward queued until the next entry is a command. Other entries, such as barriers, do
// not change the state, so they count as applied.
func beforeNextCommand(log raft.LogStore, applied, queued uint64) uint64 {
	for index := applied + 1; index <= min(queued, applied+maxSkipped); index++ {
		var entry raft.Log
		if log.GetLog(index, &entry) != nil {
			break // A snapshot has replaced the entry.
		}
		if entry.Type == raft.LogCommand {
			return index - 1
		}
	}
	return max(applied, queued)
}
