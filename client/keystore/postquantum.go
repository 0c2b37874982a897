package keystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	postQuantumVersion       = 5
	postQuantumDerivedLength = 64
)

// PostQuantum is the encrypted account seed of a validator's post-quantum key, in the format of
// ERC-8519. That is a draft, and this type changes with it.
//
// Anybody can alter the fields of a file. Only [PostQuantum.Decrypt] vouches for Key and ChainID,
// and nothing for Path.
type PostQuantum struct {
	Crypto      Crypto
	Description string
	ChainID     uint64
	Key         leanxmss.Key
	// Path is nil if it is unknown.
	Path *leanxmss.Path
	UUID string
}

// Network is where a post-quantum key is to be used.
type Network struct {
	ChainID uint64
	// AllowsPruned must be set only for a development network.
	AllowsPruned bool
}

// EncryptPostQuantum encrypts the seed of a key. It reads the salt, the initialization vector and
// the UUID from random. The path may be nil.
func EncryptPostQuantum(
	seed *leanxmss.AccountSeed, key leanxmss.Key, chainID uint64, path *leanxmss.Path,
	password Password, kdf KDF, random io.Reader,
) (PostQuantum, error) {
	params, err := standardParams(kdf)
	if err != nil {
		return PostQuantum{}, err
	}
	keystore := PostQuantum{ChainID: chainID, Key: key, Path: path}
	if err := errors.Join(keystore.check(), seed.CheckParameter(key)); err != nil {
		return PostQuantum{}, err
	}
	return keystore.encrypt(seed, password, kdfModule{Function: kdf, Params: params}, random)
}

// encrypt gives each keystore a salt of its own, unlike Write: a proposed change of ERC-8519
// demands that.
func (k PostQuantum) encrypt(
	seed *leanxmss.AccountSeed, password Password, kdf kdfModule, random io.Reader,
) (PostQuantum, error) {
	plaintext, err := seed.Bytes()
	if err != nil {
		return PostQuantum{}, err
	}
	defer clear(plaintext)
	kdf.Params.DKLen = postQuantumDerivedLength
	key, drawn, err := newEncryptionKey(password, kdf, random, 1)
	if err != nil {
		return PostQuantum{}, err
	}
	defer key.zero()
	k.UUID = drawn[0].uuid.String()
	k.Crypto, err = key.seal(k.suite(), plaintext, drawn[0])
	return k, err
}

// Decrypt returns the account seed, after the checks that ERC-8519 demands. The second half of the
// public key and the VRF root need the caches: see [leanxmss.NewSigner] and [leanxmss.NewProver].
// Errors wrap ErrKeystore, ErrPassword, ErrNetwork or ErrPublicKeyMismatch.
func (k PostQuantum) Decrypt(password Password, network Network) (*leanxmss.AccountSeed, error) {
	if err := k.check(); err != nil {
		return nil, err
	}
	if len(k.Crypto.Cipher.Message) != 2*leanxmss.SeedLength {
		return nil, fmt.Errorf("%w: ciphertext: expected %d bytes", ErrKeystore, leanxmss.SeedLength)
	}
	plaintext, err := k.Crypto.open(k.suite(), password, func(kdf kdfModule, password []byte) ([]byte, error) {
		return kdf.deriveLength(password, postQuantumDerivedLength)
	})
	defer clear(plaintext)
	switch {
	case errors.Is(err, ErrPassword):
		return nil, fmt.Errorf("%w, or the file was modified", err)
	case err != nil:
		return nil, err
	case k.ChainID != network.ChainID:
		return nil, fmt.Errorf("%w: it is for chain %d, expected %d", ErrNetwork, k.ChainID, network.ChainID)
	case k.Key.Size.IsPruned() && !network.AllowsPruned:
		return nil, fmt.Errorf(
			"%w: it has 2^%d leaves and 2^%d slots, and only development networks allow fewer than 2^%d",
			ErrNetwork, k.Key.Size.XMSS, k.Key.Size.VRF, leanxmss.Height)
	}
	seed, err := leanxmss.AccountSeedFromBytes(plaintext)
	if err != nil {
		return nil, err
	}
	if err := seed.CheckParameter(k.Key); err != nil {
		seed.Zero()
		return nil, fmt.Errorf("%w: %w", ErrPublicKeyMismatch, err)
	}
	return seed, nil
}

// check tests what needs no password.
func (k PostQuantum) check() error {
	if k.ChainID < 1 || k.ChainID > leanxmss.MaxIndex {
		return fmt.Errorf("%w: chain_id %d, expected 1 to %d", ErrKeystore, k.ChainID, leanxmss.MaxIndex)
	}
	if err := k.Key.Size.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrKeystore, err)
	}
	if k.Path == nil {
		return nil
	}
	if err := k.Path.Check(); err != nil {
		return fmt.Errorf("%w: %w", ErrKeystore, err)
	}
	if k.Path.ChainID != k.ChainID || k.Path.Role != leanxmss.Validator {
		return fmt.Errorf("%w: the path %s is not that of a validator on chain %d", ErrKeystore, k.Path, k.ChainID)
	}
	return nil
}

// suite lets the checksum cover the public fields too.
func (k PostQuantum) suite() suite {
	return suite{"aes-256-ctr", func(iv, ciphertext []byte) []byte {
		covered := slices.Concat(iv, ciphertext, k.Key.PublicKey[:], k.Key.VRFRoot[:])
		//nolint:gosec // check has bounded them
		for _, n := range []uint32{
			uint32(k.ChainID), uint32(leanxmss.Validator), uint32(k.Key.Size.XMSS), uint32(k.Key.Size.VRF),
		} {
			covered = binary.BigEndian.AppendUint32(covered, n)
		}
		return covered
	}}
}
