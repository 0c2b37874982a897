package audit

import (
	"fmt"
	"iter"
	"regexp"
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

var leadingValidator = regexp.MustCompile(`^validator \d+ `)

// WithoutValidator returns the part of an [Exit] that a group of exits has in common.
func WithoutValidator(detail string) string { return leadingValidator.ReplaceAllString(detail, "") }
