package node

import "github.com/hashicorp/raft"

// maxSkipped bounds the search for a command among other entries, such as barriers.
const maxSkipped = 64

// appliedIndex returns the index up to which the log is applied. The library's own index includes
// entries that only wait for the state machine, which after a restart can be the work of many seconds.
func (n *Node) appliedIndex() uint64 {
	queued := n.raft.AppliedIndex()
	return beforeNextCommand(n.cache, n.View().Meta().GetAppliedIndex(), queued)
}

// beforeNextCommand returns the index before the first command that is queued and not applied. The state
// machine does not see other entries, so they count as applied.
func beforeNextCommand(log raft.LogStore, applied, queued uint64) uint64 {
	for index := applied + 1; index <= min(queued, applied+maxSkipped); index++ {
		var entry raft.Log
		if log.GetLog(index, &entry) != nil {
			break // a snapshot has replaced it
		}
		if entry.Type == raft.LogCommand {
			return index - 1
		}
	}
	return max(applied, queued)
}
