package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/client"
)

const seedPrefix = "seed:"

// seedRange is a range of derivation indexes that includes both ends.
type seedRange struct{ first, last uint64 }

var errSeedRange = errors.New("malformed index of the seed: write seed:64 or seed:64-127, without spaces, and with numbers below 2^32")

func parseSeedRange(word string) (r seedRange, err error) {
	first, last, isRange := strings.Cut(strings.TrimPrefix(word, seedPrefix), "-")
	if !isRange {
		last = first
	}
	r.first, err = strconv.ParseUint(first, 10, 32)
	if err != nil {
		return r, errSeedRange
	}
	r.last, err = strconv.ParseUint(last, 10, 32)
	if err != nil {
		return r, errSeedRange
	}
	if r.last < r.first {
		return r, fmt.Errorf("the range seed:%d-%d is reversed: write seed:%[2]d-%[1]d", r.first, r.last)
	}
	return r, nil
}

type seedKey struct {
	index  uint64
	pubkey string
}

// seedKeys are the cluster's keys that derive from its seed, ordered by index.
type seedKeys struct {
	keys []seedKey
	// skipTo has, for each position that take has returned, a later position up to which all were returned. So overlapping ranges
	// cost no more than their union.
	skipTo map[int]int
}

func loadSeedKeys(ctx context.Context, c *client.Client) (*seedKeys, error) {
	s := &seedKeys{skipTo: make(map[int]int)}
	for key, err := range c.Keys(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("look up indexes of the seed: %w", err)
		}
		if key.Path != "" {
			s.keys = append(s.keys, seedKey{index: uint64(key.Index), pubkey: key.Pubkey}) //nolint:gosec // not negative
		}
	}
	slices.SortFunc(s.keys, func(a, b seedKey) int { return cmp.Compare(a.index, b.index) })
	return s, nil
}

// places returns the positions of a range's keys, without the end. It fails unless the cluster has every one of them.
func (s *seedKeys) places(r seedRange) (from, to int, err error) {
	from = sort.Search(len(s.keys), func(i int) bool { return s.keys[i].index >= r.first })
	//nolint:gosec // positions are not negative
	present := sort.Search(len(s.keys)-from, func(i int) bool { return s.keys[from+i].index != r.first+uint64(i) })
	missing := r.first + uint64(present) //nolint:gosec // not negative
	if missing <= r.last {
		return 0, 0, fmt.Errorf("no key of the cluster has the index %d of the seed: keysteward keys list shows the indexes; "+
			"imported keys have none, and existing validators get theirs when the search after keysteward init has found them", missing)
	}
	return from, from + int(r.last-r.first) + 1, nil //nolint:gosec // at most len(s.keys)
}

// take returns the public keys of a range, except those that it has returned before.
func (s *seedKeys) take(r seedRange) (pubkeys []string, err error) {
	from, to, err := s.places(r)
	if err != nil {
		return nil, err
	}
	for i := from; i < to; {
		next, taken := s.skipTo[i]
		if !taken {
			pubkeys = append(pubkeys, s.keys[i].pubkey)
			next = i + 1
		}
		s.skipTo[i] = max(next, to)
		i = next
	}
	return pubkeys, nil
}
