// Package funding signs transactions of the funding account, with a keystore file or an external
// signer such as Web3Signer or clef. clef-rules.js makes clef approve only deposits.
package funding

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"sync"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// Signer signs for the funding account. It is safe for concurrent use.
type Signer interface {
	// Address is the account's address.
	Address() common.Address
	// SignTx returns a signed copy of tx for the chain (EIP-155). It returns soon after ctx ends.
	SignTx(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error)
}

// ErrClosed is returned by SignTx after Close.
var ErrClosed = errors.New("the funding account's key was cleared from memory")

// Keystore is a Signer with the key of a keystore file (Web3 Secret Storage). It prints as
// "[redacted]".
type Keystore struct {
	validator.Redacted
	address common.Address
	mu      sync.RWMutex
	key     validator.Hidden[ecdsa.PrivateKey]
	closed  bool
}

// plainKey matches a secret key in hexadecimal, as generators of test networks print it.
var plainKey = regexp.MustCompile(`^\s*["']?(0[xX])?[0-9a-fA-F]{64}["']?\s*$`)

var errPlainKey = errors.New("an unencrypted key in hexadecimal: save its 64 digits without 0x as KEYFILE, run " +
	"geth account import --keystore FOLDER --password PASSWORDFILE KEYFILE, then use the new keystore file " +
	"in FOLDER with PASSWORDFILE")

// FromKeystore decrypts keyFile with the password in passwordFile. A final newline is not part of
// the password, and the file can have any encoding that package textfile reads. Errors never
// contain the password.
func FromKeystore(keyFile, passwordFile string) (*Keystore, error) {
	encrypted, err := textfile.ReadDocument(keyFile)
	if err != nil && plainKey.MatchString(keyFile) {
		return nil, fmt.Errorf("funding account: expected the path of a file, got %w", errPlainKey)
	}
	if err != nil {
		return nil, fmt.Errorf("funding account: read keystore file: %w", err)
	}
	defer clear(encrypted)
	if plainKey.Match(encrypted) {
		return nil, fmt.Errorf("funding account: %s contains %w", keyFile, errPlainKey)
	}
	password, err := textfile.Read(passwordFile)
	if err != nil {
		return nil, fmt.Errorf("funding account: read password file: %w", err)
	}
	defer clear(password)
	key, err := decryptWithFile(encrypted, password)
	if errors.Is(err, keystore.ErrDecrypt) {
		return nil, fmt.Errorf("funding account %s: the password in %s is wrong: %w", keyFile, passwordFile, err)
	}
	if err != nil {
		return nil, fmt.Errorf("funding account %s: invalid keystore file: %w", keyFile, err)
	}
	return &Keystore{address: key.Address, key: validator.Hide(key.PrivateKey)}, nil
}

// decryptWithFile decrypts a keystore with the contents of a password file. It first tries the
// bytes as they are, without the final newline, and then other spellings of the same text (see
// textfile.Spellings). That is necessary because Web3 Secret Storage does not normalize passwords.
func decryptWithFile(encrypted, raw []byte) (*keystore.Key, error) {
	line := bytes.TrimSuffix(bytes.TrimSuffix(raw, []byte("\n")), []byte("\r"))
	key, err := decrypt(encrypted, line)
	text, invalid := textfile.Decode(raw)
	defer clear(text)
	if errors.Is(err, keystore.ErrDecrypt) && errors.Is(invalid, textfile.ErrEncoding) {
		return nil, fmt.Errorf("%w: %w", err, invalid)
	}
	spellings := textfile.Spellings(text)
	defer textfile.Clear(spellings)
	for _, password := range spellings {
		if errors.Is(err, keystore.ErrDecrypt) && !bytes.Equal(password, line) {
			key, err = decrypt(encrypted, password)
		}
	}
	return key, err
}

var errFormat = errors.New("expected a Web3 Secret Storage version 3 keystore, as created by geth account new")

// decrypt decrypts a keystore. It replaces go-ethereum's errors, because they quote the file. It
// also recovers from go-ethereum's panics on missing parameters.
func decrypt(encrypted, password []byte) (key *keystore.Key, err error) {
	if err := json.Unmarshal(encrypted, new(struct{})); err != nil {
		return nil, fmt.Errorf("%w: %w", textfile.JSONError(err, encrypted), errFormat)
	}
	defer func() {
		malformed := err != nil && !errors.Is(err, keystore.ErrDecrypt)
		if recover() != nil || malformed {
			key = nil
			err = errFormat
		}
	}()
	return keystore.DecryptKey(encrypted, string(password))
}

// Address implements Signer.
func (f *Keystore) Address() common.Address { return f.address }

// SignTx implements Signer. After Close it returns ErrClosed.
func (f *Keystore) SignTx(_ context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.closed {
		return nil, ErrClosed
	}
	signed, err := types.SignTx(tx, types.LatestSignerForChainID(chainID), f.key.Reveal())
	if err != nil {
		return nil, fmt.Errorf("sign for %s: %w", f.address, err)
	}
	return signed, nil
}

// Close clears the key from memory. It never fails and can be repeated.
func (f *Keystore) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.key.Reveal().D.Bits()) //nolint:staticcheck // the key is not used again
	f.closed = true
	return nil
}
