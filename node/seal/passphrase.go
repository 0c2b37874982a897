package seal

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"

	"github.com/keysteward/keysteward/node/textfile"
)

// The Argon2id parameters are the second recommendation of RFC 9106, section 4. They are part of
// the salt, so changing them changes the key and its ID.
const (
	argonPasses   = 3
	argonMemory   = 64 << 10 // The unit is KiB.
	argonLanes    = 4
	minCharacters = 16
)

// passphraseKEK is a key that is derived from a passphrase in a file that only the owner and the
// group may read. The salt contains the cluster ID, so that the same passphrase gives a different
// key in each cluster.
type passphraseKEK struct {
	path string
	// busy is a lock. It is a channel so that a context can cancel the wait. It guards p.caches and
	// allows one derivation at a time, which bounds the memory use.
	busy chan struct{}
	// spelling selects which byte encoding of the passphrase is used. It is an index into the
	// result of load.
	spelling int
	// caches holds the derived keys for each byte encoding of the passphrase, under the same index
	// as spelling.
	caches map[int]*derivedKeys
}

// derivedKeys caches the result of the last key derivation, because a derivation takes 64 MiB and
// about a quarter of a second.
type derivedKeys struct {
	// pepper is the random HMAC key with which fingerprint is computed. Someone who has only the
	// fingerprint cannot use it to test guesses of the passphrase.
	pepper [KeySize]byte
	// fingerprint identifies the passphrase and the cluster ID of the last derivation.
	fingerprint [sha256.Size]byte
	// wrap is the key that encrypts the root key. It is nil before the first derivation.
	wrap *secretBytes
	id   string
}

func newPassphrase(path string) (KEK, error) {
	if !filepath.IsAbs(path) {
		// The error omits the value, which may be the passphrase itself.
		return nil, fmt.Errorf("%w: expected passphrase:/PATH with an absolute path", ErrKEK)
	}
	return passphraseKEK{path: path, busy: make(chan struct{}, 1), caches: make(map[int]*derivedKeys)}, nil
}

// load reads the passphrase and returns its spellings: the byte sequences that encode the same text
// ([textfile.Spellings]). The NFC form comes first. saved is the index of the spelling that the
// file itself contains. The caller clears the spellings.
func (p passphraseKEK) load(ctx context.Context) (spellings [][]byte, saved int, err error) {
	raw, err := readWithTimeout(ctx, p.path, readSecret)
	if err != nil {
		return nil, 0, err
	}
	defer clear(raw)
	text, err := textfile.Decode(raw)
	defer clear(text)
	length := utf8.RuneCount(text)
	if bytes.HasPrefix(raw, []byte(textfile.Mark)) {
		// Count the byte-order mark as a character. Earlier releases did so, and the passphrases
		// that they accepted must stay valid.
		length++
	}
	switch {
	case errors.Is(err, textfile.ErrEncoding):
		return nil, 0, fmt.Errorf("%w %s: expected one line of text: %w", ErrKEK, p.path, err)
	case bytes.ContainsAny(text, "\r\n"):
		return nil, 0, fmt.Errorf("%w %s: expected one line of text", ErrKEK, p.path)
	case length < minCharacters:
		return nil, 0, fmt.Errorf("%w %s: passphrase must have at least %d characters", ErrKEK, p.path, minCharacters)
	}
	spellings = textfile.Spellings(text)
	normal := max(0, slices.IndexFunc(spellings, norm.NFC.IsNormal))
	spellings[0], spellings[normal] = spellings[normal], spellings[0]
	saved = slices.IndexFunc(spellings, func(s []byte) bool { return bytes.Equal(s, bytes.TrimRight(raw, "\r\n")) })
	return spellings, max(0, saved), nil
}

// spelledAs returns the variant of a passphrase key whose ID is in ids. The same passphrase can
// have several byte encodings (spellings), such as Unicode NFC and NFD, and each gives a different
// key and ID. If no spelling matches, or if kek is not a passphrase, spelledAs returns kek
// unchanged.
//
// This is needed because earlier versions derived the key from the file's bytes without normalizing
// them. Such a key stays in use under its old ID, so that members that run those versions can open
// every later keyring.
func spelledAs(ctx context.Context, kek KEK, clusterID string, ids ...string) KEK {
	p, is := kek.(passphraseKEK)
	if !is || !slices.ContainsFunc(ids, func(id string) bool { return Identity{ID: id}.Kind() == "passphrase" }) {
		return kek
	}
	// The error can be ignored here, because the next use of the key reports it.
	spellings, saved, _ := p.load(ctx)
	textfile.Clear(spellings)
	for i := range spellings {
		p.spelling = (saved + i) % len(spellings)
		if identity, err := p.Identify(ctx, clusterID); err == nil && slices.Contains(ids, identity.ID) {
			return p
		}
	}
	return kek
}

// withDerivedKey derives the key and its ID from the passphrase, and passes both to the callback.
// The derivation is cached until the passphrase or the cluster ID changes. The callback must not
// keep the key.
func (p passphraseKEK) withDerivedKey(
	ctx context.Context, clusterID string, use func(key []byte, id string) error,
) error {
	if clusterID == "" {
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, errNoCluster)
	}
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	case <-ctx.Done():
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, ctx.Err())
	}
	// Check the context again, because the select can take the lock even if the context has already
	// ended.
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, err)
	}
	spellings, _, err := p.load(ctx)
	if err != nil {
		return err
	}
	defer textfile.Clear(spellings)
	if p.spelling >= len(spellings) {
		return fmt.Errorf("%w %s: the file changed while it was in use", ErrKEK, p.path)
	}
	cache := p.caches[p.spelling]
	if cache == nil {
		cache = new(derivedKeys)
		_, _ = rand.Read(cache.pepper[:]) // rand.Read never fails.
		p.caches[p.spelling] = cache
	}
	if err := cache.derive(spellings[p.spelling], clusterID); err != nil {
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, err)
	}
	return cache.wrap.use(func(key []byte) error { return use(key, cache.id) })
}

func (d *derivedKeys) derive(phrase []byte, clusterID string) error {
	mac := hmac.New(sha256.New, d.pepper[:])
	mac.Write(encodeAdditionalData(clusterID))
	mac.Write(phrase)
	if fingerprint := [sha256.Size]byte(mac.Sum(nil)); d.wrap == nil || fingerprint != d.fingerprint {
		salt := encodeAdditionalData("keysteward passphrase",
			fmt.Sprintf("argon2id v=%d t=%d m=%d p=%d", argon2.Version, argonPasses, argonMemory, argonLanes),
			clusterID)
		derived := argon2.IDKey(phrase, salt, argonPasses, argonMemory, argonLanes, KeySize)
		defer clear(derived)
		wrap, err := hkdf.Key(sha256.New, derived, nil, "keysteward passphrase key", KeySize)
		if err != nil {
			return err
		}
		id, err := hkdf.Key(sha256.New, derived, nil, "keysteward key-encryption key ID", 8)
		if err != nil {
			return err
		}
		if d.wrap != nil {
			d.wrap.destroy()
		}
		d.wrap = takeSecret(wrap)
		d.fingerprint = fingerprint
		d.id = "passphrase:" + hex.EncodeToString(id)
	}
	return nil
}

// Check implements KEK. It reads the file without deriving the key.
func (p passphraseKEK) Check(ctx context.Context) error {
	spellings, _, err := p.load(ctx)
	textfile.Clear(spellings)
	return err
}

// Identify implements KEK. The ID is derived from the Argon2id output, so testing a guessed
// passphrase against the ID still costs a full Argon2id run.
func (p passphraseKEK) Identify(ctx context.Context, clusterID string) (identity Identity, err error) {
	err = p.withDerivedKey(ctx, clusterID, func(_ []byte, id string) error {
		identity.ID = id
		return nil
	})
	return identity, err
}

// Wrap implements KEK.
func (p passphraseKEK) Wrap(
	ctx context.Context, clusterID string, plaintext, additional []byte,
) (wrapped []byte, err error) {
	err = p.withDerivedKey(ctx, clusterID, func(key []byte, _ string) (err error) {
		wrapped, err = encrypt(key, plaintext, additional)
		return err
	})
	return wrapped, err
}

// Unwrap implements KEK.
func (p passphraseKEK) Unwrap(
	ctx context.Context, clusterID string, wrapped, additional []byte,
) (plaintext []byte, err error) {
	err = p.withDerivedKey(ctx, clusterID, func(key []byte, _ string) (err error) {
		plaintext, err = decrypt(key, wrapped, additional)
		return err
	})
	return plaintext, err
}
