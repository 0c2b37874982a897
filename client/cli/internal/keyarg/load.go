package keyarg

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file fetches the keys that names can stand for. It only saves traffic: each name is then
// compared with the keys themselves, so a server that sends too many selects no other key.

// namesPerLoad allows for bare numbers, each of which needs three entries of a selection.
const namesPerLoad = wire.MaxSelected / 3

// load fetches the keys for validator indexes and abbreviations.
func (l *keyLookup) load(names []keyName) (err error) {
	var selection wire.KeySelection
	for _, name := range names {
		if parts := abbreviationOf(name); parts != nil {
			selection.Prefixes = append(selection.Prefixes, parts[1][:min(len(parts[1]), wire.MaxPrefixDigits)])
		}
		if !name.isIndex() {
			continue
		}
		number, err := strconv.ParseInt(strings.TrimPrefix(name.text, "index:"), 10, 64)
		if err != nil {
			return err
		}
		selection.ValidatorIndexes = append(selection.ValidatorIndexes, number)
		if name.kind == numberName {
			selection.SeedRanges = append(selection.SeedRanges, wire.SeedRange{First: number, Last: number})
		}
	}
	l.keys, err = l.find(selection)
	if err != nil && len(selection.ValidatorIndexes) > 0 {
		return fmt.Errorf("look up validator indexes: %w", err)
	}
	l.byIndex = map[string][]int{}
	l.derived = map[string]string{}
	for i, key := range l.keys {
		if key.ValidatorIndex != nil {
			index := strconv.FormatInt(*key.ValidatorIndex, 10)
			l.byIndex[index] = append(l.byIndex[index], i)
		}
		if key.Path != "" {
			l.derived[strconv.FormatInt(key.Index, 10)] = key.Pubkey
		}
	}
	return err
}

// abbreviationOf returns the submatches of shortKey, or nil if the name cannot be an abbreviation.
func abbreviationOf(name keyName) []string {
	if _, err := validator.ParsePublicKey(name.text); err == nil {
		return nil
	}
	return shortKey.FindStringSubmatch(name.text)
}

// loadSeed fetches the keys for seed indexes.
func (l *keyLookup) loadSeed(names []keyName) error {
	var ranges []wire.SeedRange
	for _, name := range names {
		if name.kind != seedName {
			continue
		}
		r, err := parseSeedRange(name.text)
		if err != nil {
			return err
		}
		ranges = append(ranges, wire.SeedRange{First: int64(r.first), Last: int64(r.last)}) //nolint:gosec // 32 bits
	}
	found := map[string]wire.Key{}
	for batch := range slices.Chunk(mergeRanges(ranges), wire.MaxSelected) {
		keys, err := l.find(wire.KeySelection{SeedRanges: batch})
		if err != nil {
			return fmt.Errorf("look up seed indexes: %w", err)
		}
		for _, key := range keys {
			found[key.Pubkey] = key
		}
	}
	l.seed = newSeedKeys(slices.Collect(maps.Values(found)))
	return nil
}

// mergeRanges joins ranges that overlap or touch, so that no key is fetched twice.
func mergeRanges(ranges []wire.SeedRange) (merged []wire.SeedRange) {
	slices.SortFunc(ranges, func(a, b wire.SeedRange) int { return cmp.Compare(a.First, b.First) })
	for _, r := range ranges {
		if n := len(merged); n > 0 && r.First <= merged[n-1].Last+1 {
			merged[n-1].Last = max(merged[n-1].Last, r.Last)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// find returns the selected keys, sorted by public key.
func (l *keyLookup) find(selection wire.KeySelection) ([]wire.Key, error) {
	if selection.Len() == 0 {
		return nil, nil
	}
	if err := l.connect(); err != nil {
		return nil, err
	}
	return collect(l.client.FindKeys(l.cmd.Context(), selection))
}

func collect(all iter.Seq2[wire.Key, error]) (keys []wire.Key, _ error) {
	for key, err := range all {
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}
