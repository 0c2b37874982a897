package leanxmss

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ErrPath is wrapped by errors about a path that ERC-8517 does not allow.
var ErrPath = errors.New("invalid path of a post-quantum key")

// Role says who uses a key.
type Role uint32

// The roles of ERC-8517. A builder has no VRF.
const (
	Validator Role = 0
	Builder   Role = 1
)

const (
	purpose  = 5326
	coinType = 3600
	// MaxIndex is the highest chain ID, account and generation.
	MaxIndex = 1<<31 - 1
)

// Path names an account seed below the seed of a mnemonic.
type Path struct {
	ChainID    uint64
	Role       Role
	Account    uint64
	Generation uint64
}

// ParsePath reads a path such as m/5326/3600/1/0/7/0.
func ParsePath(text string) (Path, error) {
	malformed := fmt.Errorf("%w: expected m/%d/%d/CHAIN/ROLE/ACCOUNT/GENERATION", ErrPath, purpose, coinType)
	rest, found := strings.CutPrefix(text, fmt.Sprintf("m/%d/%d/", purpose, coinType))
	var numbers [4]uint64
	parts := strings.SplitN(rest, "/", len(numbers))
	if !found || len(parts) != len(numbers) {
		return Path{}, malformed
	}
	for i, part := range parts {
		var err error
		if numbers[i], err = strconv.ParseUint(part, 10, 32); err != nil {
			return Path{}, malformed
		}
	}
	role := Role(numbers[1]) //nolint:gosec // parsed with 32 bits
	path := Path{ChainID: numbers[0], Role: role, Account: numbers[2], Generation: numbers[3]}
	return path, path.Check()
}

// String returns the form that [ParsePath] reads.
func (p Path) String() string {
	return fmt.Sprintf("m/%d/%d/%d/%d/%d/%d", purpose, coinType, p.ChainID, p.Role, p.Account, p.Generation)
}

// Check fails if a number is out of range.
func (p Path) Check() error {
	switch {
	case p.ChainID < 1 || p.ChainID > MaxIndex:
		return fmt.Errorf("%w: chain ID %d, expected 1 to %d", ErrPath, p.ChainID, MaxIndex)
	case p.Role != Validator && p.Role != Builder:
		return fmt.Errorf("%w: role %d, expected %d or %d", ErrPath, p.Role, Validator, Builder)
	case p.Account > MaxIndex:
		return fmt.Errorf("%w: account %d, expected at most %d", ErrPath, p.Account, MaxIndex)
	case p.Generation > MaxIndex:
		return fmt.Errorf("%w: generation %d, expected at most %d", ErrPath, p.Generation, MaxIndex)
	}
	return nil
}
