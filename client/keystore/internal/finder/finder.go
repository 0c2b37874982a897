// Package finder lists the validator keys, passwords and slashing protection in the files of
// validator clients and signers. It decrypts nothing.
//
// Content decides what a file is. Names only locate passwords, and decide whether a file that
// cannot be read may have been a key. Every file is part of the result, and no reason quotes a
// file's content.
package finder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// limits are variables for tests; docs/moving-validators.md states the values.
type limits struct {
	files    int   // and folders, also in archives
	depth    int   // of folders
	unpacked int64 // bytes of all archives
}

var standardLimits = limits{files: 200_000, depth: 32, unpacked: 128 << 20}

// ErrLimit is wrapped if there are too many files or levels of folders.
var ErrLimit = errors.New("give a folder that is closer to the keys")

// Format is the way a Key is stored.
type Format uint8

// The formats.
const (
	Keystore Format = iota // EIP-2335
	Wallet                 // all keys of Prysm in one keystore
	Raw                    // hexadecimal, not encrypted
)

// Key is a source of one secret key, or of those of a wallet.
type Key struct {
	Source
	// Configured are passwords that a configuration or bundle assigns to the key.
	Configured []Source
	// Nearby are password files at the places of known layouts, the most likely first.
	Nearby []Source
	// PublicKey is not verified, and zero if the file has none.
	PublicKey validator.PublicKey
	Format    Format
	Scrypt    bool
	// Share marks a part of a distributed validator's key.
	Share bool
	// Disabled keys were not in use by their validator client.
	Disabled bool
}

// Kind says whether a key is lost when a file is left out.
type Kind uint8

// The kinds.
const (
	Harmless    Kind = iota
	Damaged          // may be a keystore
	Unavailable      // names or may contain keys that cannot be read from here
)

// Other is a file, or an entry of one, without a usable key.
type Other struct {
	Name, Reason string
	Kind         Kind
	// PublicKey is zero unless the entry names a key.
	PublicKey validator.PublicKey
}

// Result has keys and other files sorted by name.
type Result struct {
	Keys      []*Key
	Histories []Source
	Others    []Other
}

type finder struct {
	Result
	limits limits
	root   string // the argument, or its folder
	count  int    // of files and folders

	pending  []file
	visited  map[string]bool // real paths of folders
	hasLinks bool
	unpacked unpacked

	references []reference
	passwords  map[validator.PublicKey][]Source
	shares     map[validator.PublicKey]bool
	disabled   map[string]bool // folders
	indexes    map[string]*passwordIndex
}

func newFinder(l limits) *finder {
	return &finder{
		limits: l, visited: map[string]bool{}, disabled: map[string]bool{}, indexes: map[string]*passwordIndex{},
		unpacked:  unpacked{files: map[string]Source{}, folders: map[string][]string{}},
		passwords: map[validator.PublicKey][]Source{}, shares: map[validator.PublicKey]bool{},
	}
}

// Find searches a folder, file or pipe. Progress gets the number of files that were read.
func Find(ctx context.Context, path string, progress func(done, total int)) (Result, error) {
	return newFinder(standardLimits).find(ctx, path, progress)
}

func (f *finder) find(ctx context.Context, path string, progress func(done, total int)) (Result, error) {
	if err := f.start(ctx, path); err != nil {
		return Result{}, err
	}
	listed := len(f.pending)
	for i := 0; i < len(f.pending); i++ { //nolint:intrange // archives append their files
		f.examine(f.pending[i])
		if err := f.check(ctx); err != nil {
			return Result{}, err
		}
		progress(min(i+1, listed), listed)
	}
	f.readNeighbors()
	f.followReferences()
	f.completeKeys()
	slices.SortStableFunc(f.Keys, func(a, b *Key) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(f.Others, func(a, b Other) int { return strings.Compare(a.Name, b.Name) })
	return f.Result, nil
}

func (f *finder) check(ctx context.Context) error {
	if f.count > f.limits.files {
		return fmt.Errorf("more than %d files and folders: %w", f.limits.files, ErrLimit)
	}
	return ctx.Err()
}

func (f *finder) leave(name string, kind Kind, reason string) {
	f.Others = append(f.Others, Other{Name: name, Kind: kind, Reason: reason})
}
