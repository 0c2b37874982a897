package consensus

import "github.com/hashicorp/raft"

// steppedLog deletes old entries only in large steps. The library deletes a few entries after every
// snapshot, and each deletion can make the store rewrite the entries that remain.
type steppedLog struct {
	raft.LogStore

	// trailing is the number of entries that the library keeps after a snapshot.
	trailing uint64
}

// DeleteRange implements raft.LogStore. A range that extends to the end of the log is always
// deleted, because that is how Raft removes entries that conflict with the leader's log.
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
