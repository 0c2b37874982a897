package wire

import "time"

const (
	// MaxBatchKeys is the maximum number of keys in a request that is answered with [KeyResults].
	MaxBatchKeys = 1000
	// BatchTime is how long a server works on such a request before it answers with the results so
	// far.
	BatchTime = 2 * time.Second
	// MaxSelected is the maximum number of entries in a [KeySelection].
	MaxSelected = 10_000
	// MinPrefixDigits is the minimum length of a prefix in a [KeySelection].
	MinPrefixDigits = 4
	// MaxPrefixDigits is the maximum. It is enough to identify a key, and reveals little of a secret
	// that was pasted by mistake.
	MaxPrefixDigits = 12
)

// Len returns the number of entries.
func (s KeySelection) Len() int {
	return len(s.Pubkeys) + len(s.Prefixes) + len(s.ValidatorIndexes) + len(s.SeedRanges)
}
