package consensus

import "github.com/hashicorp/raft"

// steppedLog deletes old entries only in large steps. The library deletes some after every
// snapshot, and each deletion can make the store rewrite the entries that remain.
type steppedLog struct {
	raft.LogStore

	// trailing is the number of entries that the library keeps after a snapshot.
	trailing uint64
}

// DeleteRange implements raft.LogStore. Entries that conflict with a leader's reach to the end of
// the log, and are always deleted.
func (l steppedLog) DeleteRange(from, to uint64) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to+l.trailing <= last && to-from < l.trailing/4 {
		return nil
	}
	return l.LogStore.DeleteRange(from, to)
}
