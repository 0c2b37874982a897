package audit

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Group is the detail of a record that stands for the same change to several keys, such as
// "3 keys: maintenance; ordinals 4-5,9". Such a record has no object. Groups exist from feature
// level 13.
type Group struct {
	// Text is the detail that the keys have in common. It may be empty.
	Text string
	Keys KeyList
}

const groupTextPrefix = ": "

// GroupDetails returns the details of the records for a group of keys. Each list has at most limit
// bytes. The text does not count, so a long text cannot multiply the records.
func GroupDetails(text string, ordinals []uint32, limit int) iter.Seq[string] {
	if text != "" {
		text = groupTextPrefix + text
	}
	return func(yield func(string) bool) {
		for list, n := range SplitKeyList(ordinals, limit) {
			noun := " keys"
			if n == 1 {
				noun = " key"
			}
			if !yield(strconv.Itoa(n) + noun + text + list) {
				return
			}
		}
	}
}

// ParseGroup reverses [GroupDetails]. It needs the record's object, because the reason that an
// operator gives for one key can imitate a list.
func ParseGroup(object, detail string) (_ Group, ok bool) {
	if object != "" {
		return Group{}, false
	}
	at := strings.LastIndexByte(detail, ' ') + 1
	before, found := strings.CutSuffix(detail[:at], keyListPrefix)
	if !found {
		return Group{}, false
	}
	_, text, _ := strings.Cut(before, groupTextPrefix)
	return Group{Text: text, Keys: KeyList(detail[at:])}, true
}

// WithoutKeyList returns the detail of a [Group] up to its list.
func WithoutKeyList(detail string) string {
	return detail[:max(0, strings.LastIndex(detail, keyListPrefix))]
}

// Ordinals iterates over the list's ordinals, up to highest. It stops at a malformed range.
func (l KeyList) Ordinals(highest uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for part := range strings.SplitSeq(string(l), ",") {
			first, last, ok := parseRange(part)
			if !ok {
				return
			}
			for ordinal := first; ordinal <= min(last, uint64(highest)); ordinal++ {
				if !yield(uint32(ordinal)) { //nolint:gosec // at most highest
					return
				}
			}
		}
	}
}

func parseRange(text string) (first, last uint64, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, errFirst := strconv.ParseUint(from, 10, 32)
	last, errLast := strconv.ParseUint(to, 10, 32)
	return first, last, errFirst == nil && errLast == nil
}

// Exit returns the detail of a voluntary exit.
func Exit(validatorIndex, epoch uint64, submitted bool) string {
	detail := fmt.Sprintf("validator %d from epoch %d", validatorIndex, epoch)
	if !submitted {
		detail += ", signed only"
	}
	return detail
}

var leadingValidator = regexp.MustCompile(`^validator (\d+) `)

// CutValidator separates the validator's index in an [Exit] from the part that a group of exits has
// in common. The index is empty if the detail has none.
func CutValidator(detail string) (index, rest string) {
	m := leadingValidator.FindStringSubmatch(detail)
	if m == nil {
		return "", detail
	}
	return m[1], detail[len(m[0]):]
}

const (
	validatorsPrefix = "validators "
	// maxExitsInRecord keeps the record of a group of exits to a few kilobytes.
	maxExitsInRecord = 200
)

// ExitGroupDetails is [GroupDetails] for exits from feature level 14 on. It takes the validator
// index for each ordinal, and gives details such as "2 keys: validators 70,12 from epoch 7;
// ordinals 4-5". Unlike an ordinal, an index keeps its meaning after a restore. The indexes are in
// the order of the ordinals, and form no ranges, so that a search of the text finds each.
func ExitGroupDetails(text string, validators map[uint32]string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for ordinals := range slices.Chunk(slices.Sorted(maps.Keys(validators)), maxExitsInRecord) {
			indexes := make([]string, len(ordinals))
			for i, ordinal := range ordinals {
				indexes[i] = validators[ordinal]
			}
			named := validatorsPrefix + strings.Join(indexes, ",") + " " + text
			for detail := range GroupDetails(named, ordinals, math.MaxInt) {
				if !yield(detail) {
					return
				}
			}
		}
	}
}

// WithoutValidators returns the text of a group of exits without the indexes of [ExitGroupDetails].
func WithoutValidators(text string) string {
	list, found := strings.CutPrefix(text, validatorsPrefix)
	if !found {
		return text
	}
	_, rest, _ := strings.Cut(list, " ")
	return rest
}
