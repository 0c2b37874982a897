package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ErrDiverged means that the state of this replica differs from the majority's state at the same
// log index. Either this replica's log had a different entry, or applying an entry gave a different
// result.
var ErrDiverged = errors.New("this node differs from the others")

// resetRunningHash restarts the running hash with the entry that is being applied.
func (w *entryTxn) resetRunningHash() {
	//nolint:gosec // a feature level fits into a byte
	w.meta.RunningHash = bytes.Repeat([]byte{byte(w.meta.GetFeatureLevel())}, sha256.Size)
	w.meta.Mark = nil
}

// updateRunningHash adds the entry and its outcome to the running hash. The outcome consists of the
// commands' results, the counters and the newest audit record, whose hash covers all earlier
// records. The counters are listed one by one, so that a field that a later version adds to Meta
// does not change the hash.
func (w *entryTxn) updateRunningHash(entry []byte, results []Result) {
	if len(w.meta.GetRunningHash()) == 0 {
		return
	}
	m := w.meta
	h := sha256.New()
	_, _ = h.Write(m.GetRunningHash())
	hashNumbers(h, w.index, w.term, uint64(len(entry)))
	_, _ = h.Write(entry)
	for _, r := range results {
		code := ""
		if r.Refusal != nil {
			code = string(r.Refusal.Code)
		}
		hashNumbers(h, uint64(len(code)))
		_, _ = h.Write([]byte(code))
		if decisions, ok := r.Value.(SignatureDecisions); ok {
			hashDecisions(h, decisions)
		}
	}
	hashNumbers(h, m.GetSession(), m.GetClusterTimeMs(), m.GetFence(),
		m.GetNextIndex(), m.GetNextKey(), m.GetNextRequest(), m.GetNextDeposit(),
		m.GetNextAudit(), m.GetFirstAudit(), m.GetGeneration())
	hashNumbers(h, m.GetKeyCounts()...)
	hashNumbers(h, m.GetDepositCounts()...)
	if last := auditLogOf(w.txn).recordAt(m.GetNextAudit()); last != nil {
		_, _ = h.Write(last.GetHash())
	}
	m.RunningHash = h.Sum(nil)
}

func hashDecisions(h hash.Hash, list SignatureDecisions) {
	hashNumbers(h, uint64(len(list)))
	for _, refusal := range list {
		code := ""
		if refusal != nil {
			code = string(refusal.Code)
		}
		_, _ = h.Write([]byte(code + "\x00"))
	}
}

func hashNumbers(h hash.Hash, list ...uint64) {
	b := make([]byte, 0, 8*len(list))
	for _, n := range list {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	_, _ = h.Write(b)
}

// checkpoint saves the current running hash and log index as a Mark, so that a later checkpoint can
// verify them. [entryTxn.checkDivergence] has already checked the previously saved hash.
func (w *entryTxn) checkpoint(*fsmpb.Checkpoint) Result {
	w.meta.Mark = &fsmpb.Mark{Index: w.index, Hash: w.meta.GetRunningHash()}
	return Result{}
}

// checkDivergence compares the hash that this replica saved at the last checkpoint with the
// majority's hash, which a Checkpoint command carries. If they differ, it returns an error that
// wraps [ErrDiverged]. This is an error and not a refusal, because the node must stop answering.
func (w *entryTxn) checkDivergence(c *fsmpb.Command) error {
	confirmed := c.GetCheckpoint().GetConfirmed()
	mark := w.meta.GetMark()
	// A command of an ended leadership session is refused later, and proves nothing.
	if confirmed == nil || mark == nil || c.GetSession() != w.term || w.meta.GetSession() != w.term {
		return nil
	}
	if confirmed.GetIndex() != mark.GetIndex() || proto.Equal(confirmed, mark) {
		return nil
	}
	return fmt.Errorf("log entry %d: the running hash before entry %d is %x here, and %x on most members: %w",
		w.index, mark.GetIndex(), mark.GetHash(), confirmed.GetHash(), ErrDiverged)
}
