package auditverify

import (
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
	hashes []shortHash
}

// shortHash is the first half of a hash. Halving saves memory, because a hash is kept for every
// record, and there can be millions.
type shortHash [16]byte

func shorten(h audit.Hash) (s shortHash) {
	copy(s[:], h)
	return s
}

func (h *history) add(r audit.Record, newRun bool) {
	if newRun {
		h.runs = append(h.runs, run{first: r})
	}
	last := &h.runs[len(h.runs)-1]
	last.last = audit.Head{Seq: r.Seq, Hash: r.Hash}
	last.hashes = append(last.hashes, shorten(r.Hash))
	if restored, ok := restoreOf(r); ok {
		h.restores = append(h.restores, restored)
	}
}

func (h *history) hashOf(seq uint64) (_ shortHash, found bool) {
	i := sort.Search(len(h.runs), func(i int) bool { return h.runs[i].last.Seq >= seq })
	if i == len(h.runs) || seq < h.runs[i].first.Seq {
		return shortHash{}, false
	}
	return h.runs[i].hashes[seq-h.runs[i].first.Seq], true
}

func (h *history) has(head audit.Head) bool {
	hash, found := h.hashOf(head.Seq)
	return found && hash == shorten(head.Hash)
}

// contradicts reports whether the history has a record with the head's sequence number, but with
// another hash.
func (h *history) contradicts(head audit.Head) bool {
	hash, found := h.hashOf(head.Seq)
	return found && hash != shorten(head.Hash)
}

// end returns the sequence number of the last record, or 0 if there is none.
func (h *history) end() uint64 {
	if len(h.runs) == 0 {
		return 0
	}
	return h.runs[len(h.runs)-1].last.Seq
}
