package validators

import (
	"cmp"
	"encoding/hex"
	"iter"
	"maps"
	"regexp"
	"slices"
	"sort"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

var hexDigits = regexp.MustCompile(`^[0-9a-f]*$`)

// findKeys returns a page of the keys that a selection names.
func (s *Service) findKeys(c *httpserver.Call, body wire.KeySelection) (httpserver.Answer, error) {
	selected, err := parseSelection(body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	from, err := queryCursor(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	limit, err := c.Limit()
	if err != nil {
		return httpserver.Answer{}, err
	}
	candidates := filter(c.View.Keys(from), selected.has)
	if len(body.Pubkeys) == body.Len() {
		candidates = selected.named(c.View, from)
	}
	show := func(k *fsmpb.Key) wire.Key {
		w := s.keyWithQueuePosition(c, k)
		w.Pause = pauseOf(c.View.PauseOf(k.GetHolder(), k))
		return w
	}
	keys, next := paginate(candidates, limit, (*fsmpb.Key).GetPubkey, visibleState{c}.shows, show)
	return httpserver.OK(wire.FoundKeys{Keys: keys, NextCursor: next}), nil
}

// keySelection is a [wire.KeySelection] whose length does not affect the time to test a key.
type keySelection struct {
	pubkeys, prefixes map[string]bool
	validatorIndexes  map[int64]bool
	// seedRanges are ordered by both of their ends.
	seedRanges []wire.SeedRange
}

func parseSelection(body wire.KeySelection) (*keySelection, error) {
	if n := body.Len(); n < 1 || n > wire.MaxSelected {
		return nil, problem.New(problem.InvalidField,
			"pubkeys, prefixes, validatorIndexes and seedRanges have %d entries: expected 1 to %d", n, wire.MaxSelected)
	}
	s := &keySelection{pubkeys: map[string]bool{}, prefixes: map[string]bool{}, validatorIndexes: map[int64]bool{}}
	for _, text := range body.Pubkeys {
		pubkey, err := pubkeyField("pubkeys", text)
		if err != nil {
			return nil, err
		}
		s.pubkeys[string(pubkey)] = true
	}
	for _, prefix := range body.Prefixes {
		if n := len(prefix); n < wire.MinPrefixDigits || n > wire.MaxPrefixDigits || !hexDigits.MatchString(prefix) {
			return nil, problem.BadField("prefixes", "expected %d to %d hex digits in lower case, without 0x",
				wire.MinPrefixDigits, wire.MaxPrefixDigits)
		}
		s.prefixes[prefix] = true
	}
	for _, index := range body.ValidatorIndexes {
		if index < 0 {
			return nil, problem.BadField("validatorIndexes", "%d is negative", index)
		}
		s.validatorIndexes[index] = true
	}
	slices.SortFunc(body.SeedRanges, func(a, b wire.SeedRange) int { return cmp.Compare(a.First, b.First) })
	for _, r := range body.SeedRanges {
		if r.First < 0 || r.Last < r.First {
			return nil, problem.BadField("seedRanges", "%d to %d: expected 0 <= first <= last", r.First, r.Last)
		}
		if n := len(s.seedRanges); n == 0 || r.Last > s.seedRanges[n-1].Last {
			s.seedRanges = append(s.seedRanges, r)
		}
	}
	return s, nil
}

// named iterates over the keys that are selected by public key, without visiting any other.
func (s *keySelection) named(view *fsm.View, from []byte) iter.Seq[*fsmpb.Key] {
	var keys []*fsmpb.Key
	for _, pubkey := range slices.Sorted(maps.Keys(s.pubkeys)) {
		if k := view.Key([]byte(pubkey)); k != nil && pubkey >= string(from) {
			keys = append(keys, k)
		}
	}
	return slices.Values(keys)
}

func (s *keySelection) has(k *fsmpb.Key) bool {
	hasValidatorIndex := k.GetValidatorStatus() != "" && s.validatorIndexes[httpserver.Int(k.GetValidatorIndex())]
	hasSeedIndex := !k.GetImported() && s.hasSeedIndex(httpserver.Int(k.GetIndex()))
	return hasValidatorIndex || hasSeedIndex || s.pubkeys[string(k.GetPubkey())] || s.hasPrefixOf(k.GetPubkey())
}

func (s *keySelection) hasSeedIndex(index int64) bool {
	i := sort.Search(len(s.seedRanges), func(i int) bool { return s.seedRanges[i].Last >= index })
	return i < len(s.seedRanges) && s.seedRanges[i].First <= index
}

func (s *keySelection) hasPrefixOf(pubkey []byte) bool {
	if len(s.prefixes) == 0 {
		return false
	}
	var digits [wire.MaxPrefixDigits]byte
	hex.Encode(digits[:], pubkey[:len(digits)/2])
	for n := wire.MinPrefixDigits; n <= len(digits); n++ {
		if s.prefixes[string(digits[:n])] {
			return true
		}
	}
	return false
}
