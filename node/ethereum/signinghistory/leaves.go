package signinghistory

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/node/textfile"
)

// LeafRange has the leaves from First to Last, with both.
type LeafRange struct{ First, Last uint32 }

// Leaves has the leaves at which a key may have signed. The ranges may overlap.
type Leaves []LeafRange

// Contains reports whether a leaf may have signed.
func (l Leaves) Contains(leaf uint32) bool {
	return slices.ContainsFunc(l, func(r LeafRange) bool { return r.First <= leaf && leaf <= r.Last })
}

// End returns the leaf that follows all used ones. It is 2^32 if the last leaf is used.
func (l Leaves) End() (end uint64) {
	for _, r := range l {
		end = max(end, uint64(r.Last)+1)
	}
	return end
}

// Merged returns the same leaves in ascending ranges that neither overlap nor touch.
func (l Leaves) Merged() (merged Leaves) {
	byFirst := func(a, b LeafRange) int { return cmp.Compare(a.First, b.First) }
	for _, r := range slices.SortedFunc(slices.Values(l), byFirst) {
		if n := len(merged); n > 0 && uint64(r.First) <= uint64(merged[n-1].Last)+1 {
			merged[n-1].Last = max(merged[n-1].Last, r.Last)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

type leafRangeJSON struct {
	First *leaf `json:"first"`
	Last  *leaf `json:"last"`
}

// leaf is the number of a leaf. Like a number, it is written as a string, and read in both forms.
type leaf uint32

// UnmarshalJSON implements json.Unmarshaler.
func (l *leaf) UnmarshalJSON(data []byte) error {
	var t text
	if err := t.UnmarshalJSON(data); err != nil {
		return err
	}
	value, err := strconv.ParseUint(string(t), 10, 32)
	if err != nil {
		err = fmt.Errorf("%s is not a leaf: expected a whole number below 2^32", textfile.Quote(string(t)))
		return displayableError{err, string(data)}
	}
	*l = leaf(value)
	return nil
}

// MarshalJSON implements json.Marshaler.
func (l leaf) MarshalJSON() ([]byte, error) { return json.Marshal(strconv.FormatUint(uint64(l), 10)) }
