package keystore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/client/keystore/internal/finder"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// Opened is the result for one keystore.
type Opened struct {
	// File is the keystore's file.
	File string
	// Keys has one entry for a keystore, and one entry per key for a wallet. The public keys are
	// derived from the secrets. The caller must zero the secrets.
	Keys []Entry
	// Err is an error from Decrypt, an error about the password file, or ErrNoPassword.
	Err error
}

// OpenAll decrypts keystores in parallel, and returns the results in the same order. If the
// password "common" is set, it is tried first for every keystore, followed only by passwords that a
// file explicitly assigns to that keystore. If common is the zero value, all password files that
// were found for the keystore are tried. Keystores with the same password, salt and parameters cost
// one key derivation together.
//
// Of the options, it uses only Workers and Progress. It returns an error only if the context ends.
// The errors of individual keystores are in the results.
func OpenAll(ctx context.Context, found []Found, common Password, options Options) ([]Opened, error) {
	var opener Opener
	defer opener.Zero()
	return opener.OpenAll(ctx, found, common, options)
}

// Opener decrypts keystores in several batches, and caches the keys that it derives from passwords
// until Zero is called. The zero value is valid.
type Opener struct {
	derivations derivations
}

// Zero clears the derived keys from memory. It must not run concurrently with OpenAll.
func (o *Opener) Zero() { o.derivations.zero() }

// OpenAll works like the function [OpenAll], and repeats no key derivation of an earlier call.
func (o *Opener) OpenAll(ctx context.Context, found []Found, common Password, options Options) ([]Opened, error) {
	for _, one := range found {
		if one.key != nil && one.key.Scrypt {
			// Scrypt needs a lot of memory. Setting the KDF makes options.withDefaults cap the
			// default number of workers.
			options.KDF = Scrypt
		}
	}
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	opened := make([]Opened, len(found))
	err = parallel(ctx, len(found), options, func(i int) error {
		opened[i] = Opened{File: found[i].File}
		opened[i].Keys, opened[i].Err = found[i].open(common, o.derivations.derive)
		return nil
	})
	if err != nil {
		for _, one := range opened {
			one.zero()
		}
		return nil, fmt.Errorf("decrypt keystores: %w", err)
	}
	return opened, nil
}

func (o Opened) zero() {
	for _, key := range o.Keys {
		key.Secret.Zero()
	}
}

func (f Found) open(common Password, derive deriveFunc) ([]Entry, error) {
	if f.key == nil {
		return nil, fmt.Errorf("%w: not a result of Find or Search", ErrKeystore)
	}
	text, err := f.key.Text()
	if err != nil {
		return nil, err
	}
	defer clear(text)
	if f.key.Format == finder.Raw {
		return f.decodeRaw(text)
	}
	var keys []Entry
	err = f.tryPasswords(common, func(password Password) (err error) {
		keys, err = f.decrypt(text, password, derive)
		return err
	})
	return keys, err
}

// tryPasswords calls decrypt with the keystore's possible passwords, until one is not wrong.
func (f Found) tryPasswords(common Password, decrypt func(Password) error) error {
	// failure is the error for the first password that was tried, because that password was the
	// most likely to be correct.
	var failure error
	if common.isSet() {
		failure = decrypt(common)
		if !errors.Is(failure, ErrPassword) {
			return failure
		}
	}
	for _, source := range f.passwords(common) {
		err := decryptWithFile(source, decrypt)
		if err == nil || errors.Is(err, ErrKeystore) || errors.Is(err, ErrPublicKeyMismatch) {
			return err
		}
		failure = cmp.Or(failure, fmt.Errorf("password file %s: %w", source.Name, err))
	}
	return cmp.Or(failure, ErrNoPassword)
}

func (f Found) passwords(common Password) []finder.Source {
	all := slices.Concat(f.key.Configured, f.key.Nearby)
	switch {
	case common.isSet():
		return f.key.Configured
	case f.PasswordFile == "":
		return nil
	case len(all) == 0 || all[0].Name != f.PasswordFile:
		// The caller has overridden f.PasswordFile, so try only that file and ignore the discovered
		// ones.
		return []finder.Source{{Name: f.PasswordFile}}
	}
	return all
}

func decryptWithFile(source finder.Source, decrypt func(Password) error) error {
	raw, err := source.Bytes(textfile.MaxSize)
	if err != nil {
		return err
	}
	defer clear(raw)
	password, err := decodePassword(raw)
	if err != nil {
		return err
	}
	defer password.Zero()
	return decrypt(password)
}

func (f Found) decrypt(text []byte, password Password, derive deriveFunc) ([]Entry, error) {
	if f.key.Format == finder.Wallet {
		secrets, err := decryptPrysm(text, password)
		return f.entries(secrets), err
	}
	keystore, err := Parse(text)
	if err != nil {
		return nil, err
	}
	secret, err := decrypt(keystore, password, derive)
	if err != nil {
		return nil, err
	}
	return []Entry{{PublicKey: secret.PublicKey(), Secret: secret, Path: keystore.Path, File: f.File}}, nil
}

func (f Found) decodeRaw(text []byte) ([]Entry, error) {
	raw, err := hex.AppendDecode(nil, bytes.TrimPrefix(bytes.TrimSpace(text), []byte("0x")))
	defer clear(raw)
	if err != nil || len(raw) != secretLength {
		return nil, fmt.Errorf("%w: privateKey: expected %d bytes in hexadecimal", ErrKeystore, secretLength)
	}
	secret, err := validator.SecretKeyFromBytes(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: privateKey: %w", ErrKeystore, err)
	}
	return f.entries([]*validator.SecretKey{secret}), nil
}

func (f Found) entries(secrets []*validator.SecretKey) []Entry {
	entries := make([]Entry, len(secrets))
	for i, secret := range secrets {
		entries[i] = Entry{PublicKey: secret.PublicKey(), Secret: secret, File: f.File}
	}
	return entries
}
