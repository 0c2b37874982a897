package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Records list keys by their ordinals, but an audit file must be readable without the state, and a
// restore gives ordinals to other keys. So the command that adds keys also records their ordinals
// with their public keys, as in "4=0x93… 5=0xa1…". A restore does that for all keys, and so does
// the command that reaches the feature level of this rule.

// ordinalsPerRecord keeps a page of such records below the size that clients accept.
const ordinalsPerRecord = 100

// unrecordedKeys are the keys whose ordinals the current command has yet to record.
type unrecordedKeys struct {
	all   bool
	added []*fsmpb.Key
}

// recordOrdinals must be called at the end of each command.
func (w *entryTxn) recordOrdinals() {
	unrecorded := w.unrecorded
	w.unrecorded = unrecordedKeys{}
	if !w.follows(ordinalsAreRecorded) || !w.isAudited() {
		return
	}
	keys := unrecorded.added
	if unrecorded.all {
		keys = slices.Collect(w.view().Keys(nil))
	}
	slices.SortFunc(keys, func(a, b *fsmpb.Key) int { return cmp.Compare(a.GetOrdinal(), b.GetOrdinal()) })
	for part := range slices.Chunk(keys, ordinalsPerRecord) {
		pairs := make([]string, len(part))
		for i, k := range part {
			pairs[i] = strconv.FormatUint(uint64(k.GetOrdinal()), 10) + "=" + hexName(k.GetPubkey())
		}
		w.recordWhole(auditaction.KeysOrdinals, "", strings.Join(pairs, " "))
	}
}
