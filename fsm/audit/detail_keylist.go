package audit

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// From feature level 10, the details of these actions end with a [KeyList].
const (
	// ActionGrant lists the keys that a pod has received.
	ActionGrant = "allocation.grant"
	// ActionFree lists the keys with which a pod can no longer sign.
	ActionFree = "allocation.free"
	// ActionDrop lists the keys that left a pod because they were retired. The pod may still have
	// their keystores.
	ActionDrop = "allocation.drop"
	// ActionImportHistory lists the keys whose signing history was changed by an import.
	ActionImportHistory = "key.history"
	// ActionConfirmChain lists the keys for which an operator has lowered the source epoch that
	// slashing protection had assumed.
	ActionConfirmChain = "key.confirm-chain"
)

// ConfirmedChain returns what follows the number of keys in the detail of [ActionConfirmChain].
func ConfirmedChain(justifiedEpoch, headSlot uint64) string {
	return fmt.Sprintf(", justified epoch %d at slot %d", justifiedEpoch, headSlot)
}

const keyListPrefix = "; ordinals "

// KeyList names keys by ascending ranges of their ordinals, such as "1-64,70". Within one hash
// chain, an ordinal always means the same key. The records that a restore has discarded may use it
// for another key.
type KeyList string

// SplitKeyList returns the ordinals as endings for details, each with its number of keys. An ending
// has at most limit bytes, unless its only range is longer.
func SplitKeyList(ordinals []uint32, limit int) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		var ending []byte
		count := 0
		for rest := slices.Compact(slices.Sorted(slices.Values(ordinals))); len(rest) > 0; {
			text, n := firstRange(rest)
			if count > 0 && len(ending)+len(",")+len(text) > limit {
				if !yield(string(ending), count) {
					return
				}
				count = 0
			}
			if count == 0 {
				ending = append(ending[:0], keyListPrefix...)
			} else {
				ending = append(ending, ',')
			}
			ending = append(ending, text...)
			count += n
			rest = rest[n:]
		}
		if count > 0 {
			yield(string(ending), count)
		}
	}
}

func firstRange(sorted []uint32) (text string, length int) {
	length = 1
	for length < len(sorted) && sorted[length] == sorted[length-1]+1 {
		length++
	}
	text = strconv.FormatUint(uint64(sorted[0]), 10)
	if length > 1 {
		text += "-" + strconv.FormatUint(uint64(sorted[length-1]), 10)
	}
	return text, length
}

// CutKeyList separates a detail from its list of keys. The list is empty if the record has none.
func CutKeyList(action, detail string) (rest string, list KeyList) {
	switch action {
	case ActionGrant, ActionFree, ActionDrop, ActionImportHistory, ActionConfirmChain:
		at := strings.LastIndexByte(detail, ' ') + 1
		if before, found := strings.CutSuffix(detail[:at], keyListPrefix); found {
			return before, KeyList(detail[at:])
		}
	}
	return detail, ""
}

// Has reports whether the list names the key. It bisects the text, because a search reads the lists
// of all records.
func (l KeyList) Has(ordinal uint32) bool {
	for rest := string(l); rest != ""; {
		start := strings.LastIndexByte(rest[:len(rest)/2], ',') + 1
		middle, higher, _ := strings.Cut(rest[start:], ",")
		first, last, _ := parseRange(middle)
		switch {
		case uint64(ordinal) < first:
			rest = rest[:max(start-1, 0)]
		case uint64(ordinal) > last:
			rest = higher
		default:
			return true
		}
	}
	return false
}

// CoversIndex reports whether a record of generated or offered keys includes this index of the
// seed. Its detail begins like "3 keys from index 7".
func CoversIndex(detail string, index uint64) bool {
	var count, first uint64
	var noun string
	_, err := fmt.Sscanf(detail, "%d %s from index %d", &count, &noun, &first)
	return err == nil && index >= first && index-first < count
}
