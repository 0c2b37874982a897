// Package finder lists the validator keys, passwords and slashing protection in the files of
// validator clients and signers. It decrypts nothing.
//
// A file is recognized by its content. Its name is used to locate passwords, and to decide whether
// a file that cannot be read may have been a key. Every file appears in the result, and the reason
// for skipping a file never quotes its content.
package finder

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// limits bounds a search. The main standard values are documented in
// docs/validators/moving-validators.md. Tests use smaller ones.
type limits struct {
	// files bounds the number of files and folders, including those in archives.
	files int
	// depth bounds the nesting of folders.
	depth int
	// unpacked bounds the total unpacked size of all archives in bytes, and the size of each text
	// file.
	unpacked int64
}

var standardLimits = limits{files: 200_000, depth: 32, unpacked: 128 << 20}

// ErrLimit is wrapped by the error of a search that finds too many files, or folders that are
// nested too deeply.
var ErrLimit = errors.New("narrow the search to the folder that contains the keys")

// Format is the way a Key is stored.
type Format uint8

// These are the formats of keys.
const (
	// Keystore is an EIP-2335 keystore with one key.
	Keystore Format = iota
	// Wallet is Prysm's single keystore with all its keys.
	Wallet
	// Raw is an unencrypted key in hexadecimal.
	Raw
	// PostQuantum is an ERC-8519 keystore. It is in Result.PostQuantum, and not in Result.Keys.
	PostQuantum
)

// Key is the source of one secret key, or of all keys of a wallet.
type Key struct {
	Source
	// Configured are the passwords that are explicitly assigned to the key, by a configuration file
	// or by the file that contains the key.
	Configured []Source
	// Nearby are the password files that were found in the usual places near the key, the most
	// likely first.
	Nearby []Source
	// PublicKey is the public key that the file states, or zero if it states none. It is not
	// verified.
	PublicKey validator.PublicKey
	Format    Format
	Scrypt    bool
	// Share marks a part of a distributed validator's key.
	Share bool
	// Disabled means that the validator client was configured not to use the key.
	Disabled bool
	// NotLoaded says why Web3Signer would not load this file. It is empty if Web3Signer would, or
	// if the search found no configuration of Web3Signer.
	NotLoaded string
}

// Kind classifies a skipped file by whether it may hold a key that the search could not read.
type Kind uint8

// These are the kinds of skipped files.
const (
	Harmless Kind = iota
	// Damaged means that the file may be a damaged keystore.
	Damaged
	// Unavailable means that the file refers to keys, or may contain keys, that this search cannot
	// read.
	Unavailable
)

// Other is a file, or an entry in a file, that has no usable key.
type Other struct {
	Name, Reason string
	Kind         Kind
	// PublicKey is zero unless the entry states a public key.
	PublicKey validator.PublicKey
}

// Result is what a search has found. Keys and Others are sorted by name.
type Result struct {
	Keys      []*Key
	Histories []Source
	Others    []Other

	// These are the files of post-quantum keys: keystores, histories (EIP-8559), and the deposit
	// CLI's files of requests.
	PostQuantum   []PostQuantumKey
	LeafHistories []Source
	Registrations []Source
}

// finder is the state of one search for keystores and their passwords.
type finder struct {
	Result
	limits limits
	// root is the searched folder, or the folder of the searched file.
	root string
	// count is the number of files and folders seen so far.
	count int

	pending []file
	// visited contains the real paths of the searched folders.
	visited  map[string]bool
	hasLinks bool
	unpacked unpacked

	// expected maps a file to the keystores whose traces it contains, and readMessages has the
	// keystores that were actually read. Both identify a keystore by its "message" fields. See
	// traces.go.
	expected     map[string][]string
	readMessages map[string]bool

	web3Signer web3SignerFiles
	references []reference
	passwords  map[validator.PublicKey][]Source
	shares     map[validator.PublicKey]bool
	// disabled contains the folders that Nimbus has marked as disabled.
	disabled map[string]bool
	indexes  map[string]*passwordIndex
}

func newFinder(l limits) *finder {
	return &finder{
		limits: l, visited: map[string]bool{}, disabled: map[string]bool{}, indexes: map[string]*passwordIndex{},
		unpacked: unpacked{files: map[string]Source{}, folders: map[string][]string{}},
		expected: map[string][]string{}, readMessages: map[string]bool{},
		passwords: map[validator.PublicKey][]Source{}, shares: map[validator.PublicKey]bool{},
		web3Signer: newWeb3SignerFiles(),
	}
}

// Find searches a folder, a file or a pipe. The function progress receives the number of files that
// were read.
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
	f.markNotLoaded()
	f.completeKeys()
	f.refuseUnread()
	slices.SortStableFunc(f.Keys, func(a, b *Key) int { return strings.Compare(a.Name, b.Name) })
	slices.SortStableFunc(f.Others, func(a, b Other) int { return strings.Compare(a.Name, b.Name) })
	f.separatePostQuantum()
	return f.Result, nil
}

func (f *finder) check(ctx context.Context) error {
	if f.count > f.limits.files {
		return fmt.Errorf("more than %d files and folders: %w", f.limits.files, ErrLimit)
	}
	return ctx.Err()
}

func (f *finder) addOther(name string, kind Kind, reason string) {
	f.Others = append(f.Others, Other{Name: name, Kind: kind, Reason: reason})
}
