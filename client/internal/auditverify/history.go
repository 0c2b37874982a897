package auditverify

import (
	"bytes"
	"crypto/sha256"
	"reflect"
	"sort"

	"github.com/keysteward/keysteward/fsm/audit"
)

// history is a stretch of audit records whose sequence numbers only increase. Restoring a backup
// can set the numbers back, so a restore begins a new history.
type history struct {
	// start is the sequence number of the first record. If the history begins with a declared gap,
	// start is the gap's first number.
	start    uint64
	runs     []run
	restores []restore
}

// run is a sequence of records without a gap.
type run struct {
	first audit.Record
	last  audit.Head
	// hashes has one entry for each record from first to last.
	hashes []fixedHash
}

// fixedHash is a hash without the overhead of a slice. One is kept for every record, and there can
// be millions.
type fixedHash [sha256.Size]byte

func fixed(h audit.Hash) (f fixedHash) {
	copy(f[:], h)
	return f
}

func (h *history) add(r audit.Record, newRun bool) {
	if newRun {
		h.runs = append(h.runs, run{first: r})
	}
	last := h.lastRun()
	last.last = audit.Head{Seq: r.Seq, Hash: r.Hash}
	last.hashes = append(last.hashes, fixed(r.Hash))
	if restored, ok := restoreOf(r); ok {
		h.restores = append(h.restores, restored)
	}
}

// runOf returns the run that has the sequence number, or nil.
func (h *history) runOf(seq uint64) *run {
	i := sort.Search(len(h.runs), func(i int) bool { return h.runs[i].last.Seq >= seq })
	if i == len(h.runs) || seq < h.runs[i].first.Seq {
		return nil
	}
	return &h.runs[i]
}

func (h *history) hashOf(seq uint64) (_ fixedHash, found bool) {
	run := h.runOf(seq)
	if run == nil {
		return fixedHash{}, false
	}
	return run.hashes[seq-run.first.Seq], true
}

// hasExactly reports whether the history has this record, with the same value in every field.
func (h *history) hasExactly(r audit.Record) bool {
	if !h.has(audit.Head{Seq: r.Seq, Hash: r.Hash}) {
		return false
	}
	if first := h.runOf(r.Seq).first; first.Seq == r.Seq {
		return reflect.DeepEqual(first, r)
	}
	previous, _ := h.hashOf(r.Seq - 1)
	return follows(r, previous[:])
}

// follows reports whether the record's hash results from its fields and the previous hash.
func follows(r audit.Record, previous audit.Hash) bool {
	sum, err := r.Sum(previous)
	return err == nil && bytes.Equal(sum, r.Hash)
}

// lastRun must only be called for a history with records.
func (h *history) lastRun() *run { return &h.runs[len(h.runs)-1] }

func (h *history) has(head audit.Head) bool {
	hash, found := h.hashOf(head.Seq)
	return found && hash == fixed(head.Hash)
}

// contradicts reports whether the history has a record with the head's sequence number, but with
// another hash.
func (h *history) contradicts(head audit.Head) bool {
	hash, found := h.hashOf(head.Seq)
	return found && hash != fixed(head.Hash)
}

// end returns the sequence number of the last record, or 0 if there is none.
func (h *history) end() uint64 {
	if len(h.runs) == 0 {
		return 0
	}
	return h.lastRun().last.Seq
}
