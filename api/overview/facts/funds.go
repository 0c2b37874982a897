package facts

import "math/big"

// ParseWei parses an amount of the funding account. It returns 0 for an empty one.
func ParseWei(decimal string) *big.Int {
	if n, ok := new(big.Int).SetString(decimal, 10); ok {
		return n
	}
	return new(big.Int)
}
