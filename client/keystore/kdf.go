package keystore

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"golang.org/x/crypto/scrypt"
)

// KDF is a key derivation function.
type KDF string

const (
	// PBKDF2 is PBKDF2-HMAC-SHA256 with 262,144 rounds. It takes about 0.1 s per derivation.
	PBKDF2 KDF = "pbkdf2"
	// Scrypt is scrypt with n=262144, r=8 and p=1. It takes about 1.4 s and 256 MiB per derivation.
	Scrypt KDF = "scrypt"
	// Fast is PBKDF2 with two rounds, so that a validator client opens the files without delay. Two
	// rounds are safe only with a password that cannot be guessed, so only Write accepts it, and
	// only without Options.Password. Fast applies only to the files whose password that call of
	// Write generates: a Prysm wallet that is rewritten with its existing password gets the full
	// rounds of PBKDF2.
	Fast KDF = "fast"
)

// fastRounds is the number of rounds of Fast. eth2-val-tools --insecure uses the same number, and
// validator clients are known to load its files.
const fastRounds = 2

var errFastWithPassword = errors.New(
	"the key derivation \"fast\" needs a generated password: omit the password, or choose pbkdf2 or scrypt")

// ParseKDF returns the key derivation function with this name. It accepts only functions that are
// safe with any password, so it refuses Fast. The error lists the valid names.
func ParseKDF(name string) (KDF, error) {
	switch kdf := KDF(name); kdf {
	case PBKDF2, Scrypt:
		return kdf, nil
	case Fast:
		return "", fmt.Errorf("the key derivation %q is only for the keystores of pods: choose one of %s, %s",
			name, PBKDF2, Scrypt)
	default:
		return "", fmt.Errorf("unknown key derivation function %q: choose one of %s, %s", name, PBKDF2, Scrypt)
	}
}

const (
	derivedLength = 32
	pseudorandom  = "hmac-sha256"

	// These limits apply to keystores of other programs. A malicious file can cost at most a few
	// seconds and half a GiB.
	maxRounds       = 1 << 22
	maxScryptWork   = 1 << 24 // This bounds n·r·p.
	maxScryptMemory = 1 << 29 // This bounds 128·n·r, the memory in bytes.
	maxScryptBlocks = 1 << 16 // This bounds r·p, the number of 128-byte blocks.
	maxSaltLength   = 1024
)

// kdfModule is crypto.kdf of a keystore.
type kdfModule struct {
	Function KDF       `json:"function"`
	Params   kdfParams `json:"params"`
	Message  string    `json:"message"`
}

// kind returns the key derivation function, or Fast for PBKDF2 with fastRounds rounds.
func (m kdfModule) kind() KDF {
	if m.Function == PBKDF2 && m.Params.C == fastRounds {
		return Fast
	}
	return m.Function
}

// kdfParams are the parameters of both functions; unused ones are zero and omitted.
type kdfParams struct {
	DKLen int    `json:"dklen"`
	C     int    `json:"c,omitempty"`
	N     int    `json:"n,omitempty"`
	P     int    `json:"p,omitempty"`
	R     int    `json:"r,omitempty"`
	PRF   string `json:"prf,omitempty"`
	Salt  string `json:"salt"`
}

// standardParams returns the parameters of the examples in EIP-2335, without a salt.
func standardParams(kdf KDF) (kdfParams, error) {
	switch kdf {
	case PBKDF2:
		return kdfParams{DKLen: derivedLength, C: 262144, PRF: pseudorandom}, nil
	case Scrypt:
		return kdfParams{DKLen: derivedLength, N: 262144, R: 8, P: 1}, nil
	default:
		_, err := ParseKDF(string(kdf))
		return kdfParams{}, err
	}
}

// deriveFunc is kdfModule.derive or derivations.derive. The caller clears the key that it returns.
type deriveFunc func(kdf kdfModule, password []byte) ([]byte, error)

// derive derives the encryption key from a password. It checks the parameters first, because the
// derivation is expensive.
func (m kdfModule) derive(password []byte) ([]byte, error) {
	return m.deriveLength(password, derivedLength)
}

// deriveLength is derive for a format whose keys have this length.
func (m kdfModule) deriveLength(password []byte, length int) ([]byte, error) {
	salt, err := m.check(length)
	if err != nil {
		return nil, err
	}
	var key []byte
	if m.Function == PBKDF2 {
		key, err = pbkdf2.Key(sha256.New, string(password), salt, m.Params.C, length)
	} else {
		key, err = scrypt.Key(password, salt, m.Params.N, m.Params.R, m.Params.P, length)
	}
	if err != nil {
		return nil, fmt.Errorf("derive a key with %s: %w", m.Function, err)
	}
	return key, nil
}

// check returns the salt if the parameters are valid and not too expensive.
func (m kdfModule) check(length int) ([]byte, error) {
	salt, err := hex.DecodeString(m.Params.Salt)
	if err != nil || len(salt) > maxSaltLength {
		return nil, fmt.Errorf("%w: salt: expected at most %d bytes in hexadecimal", ErrKeystore, maxSaltLength)
	}
	if m.Params.DKLen != length {
		return nil, fmt.Errorf("%w: derived key of %d bytes, expected %d", ErrKeystore, m.Params.DKLen, length)
	}
	switch m.Function {
	case PBKDF2:
		return salt, m.Params.checkPBKDF2()
	case Scrypt:
		return salt, m.Params.checkScrypt()
	default:
		return nil, fmt.Errorf("%w: unknown key derivation function: expected %s or %s", ErrKeystore, PBKDF2, Scrypt)
	}
}

func (p kdfParams) checkPBKDF2() error {
	if p.PRF != pseudorandom {
		return fmt.Errorf("%w: unknown pseudorandom function: expected %s", ErrKeystore, pseudorandom)
	}
	if p.C < 1 || p.C > maxRounds {
		return fmt.Errorf("%w: pbkdf2 with %d rounds, expected 1 to %d", ErrKeystore, p.C, maxRounds)
	}
	return nil
}

func (p kdfParams) checkScrypt() error {
	powerOfTwo := p.N > 1 && p.N&(p.N-1) == 0
	if !powerOfTwo || p.R < 1 || p.P < 1 {
		return fmt.Errorf("%w: invalid scrypt parameters n=%d r=%d p=%d", ErrKeystore, p.N, p.R, p.P)
	}
	// The checks divide the limits instead of multiplying the parameters, to avoid an overflow.
	if p.N > maxScryptMemory/128/p.R || p.P > maxScryptBlocks/p.R || p.N > maxScryptWork/p.R/p.P {
		return fmt.Errorf("%w: scrypt parameters n=%d r=%d p=%d are too expensive", ErrKeystore, p.N, p.R, p.P)
	}
	return nil
}
