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

// The second recommended parameters of RFC 9106, section 4. They are part of the salt, so
// other parameters give another key and ID.
const (
	argonPasses  = 3
	argonMemory  = 64 << 10 // KiB
	argonLanes   = 4
	minCharacter = 16
)

// passphraseKEK is derived from a passphrase in a file that only owner and group may read.
// The salt is the cluster ID, so that a passphrase gives another key in each cluster.
type passphraseKEK struct {
	path string
	// busy is a lock, held while a key is derived, that can be awaited with a context. One
	// derivation at a time bounds the memory.
	busy chan struct{}
	// spelling selects one of the results of load; caches has an entry for each.
	spelling int
	caches   map[int]*derivedKeys
}

// derivedKeys caches the last result; a derivation takes 64 MiB and a quarter of a second.
type derivedKeys struct {
	pepper [KeySize]byte // random, so the fingerprint is useless elsewhere
	of     [sha256.Size]byte
	wrap   *secretBytes // encrypts the root key; nil before the first derivation
	id     string
}

func newPassphrase(path string) (KEK, error) {
	if !filepath.IsAbs(path) { // do not repeat it: it may be the passphrase itself
		return nil, fmt.Errorf("%w: expected passphrase:/PATH with an absolute path", ErrKEK)
	}
	return passphraseKEK{path: path, busy: make(chan struct{}, 1), caches: make(map[int]*derivedKeys)}, nil
}

// load returns the spellings of the passphrase, first the normal one (NFC); the caller clears them.
// saved is the one that the file contains.
func (p passphraseKEK) load() (spellings [][]byte, saved int, err error) {
	raw, err := readSecret(p.path)
	if err != nil {
		return nil, 0, err
	}
	defer clear(raw)
	text, err := textfile.Decode(raw)
	defer clear(text)
	length := utf8.RuneCount(text)
	if bytes.HasPrefix(raw, []byte(textfile.Mark)) {
		length++ // earlier versions counted it
	}
	switch {
	case errors.Is(err, textfile.ErrEncoding):
		return nil, 0, fmt.Errorf("%w %s: expected one line of text: %w", ErrKEK, p.path, err)
	case bytes.ContainsAny(text, "\r\n"):
		return nil, 0, fmt.Errorf("%w %s: expected one line of text", ErrKEK, p.path)
	case length < minCharacter:
		return nil, 0, fmt.Errorf("%w %s: passphrase must have at least %d characters", ErrKEK, p.path, minCharacter)
	}
	spellings = textfile.Spellings(text)
	normal := max(0, slices.IndexFunc(spellings, norm.NFC.IsNormal))
	spellings[0], spellings[normal] = spellings[normal], spellings[0]
	saved = slices.IndexFunc(spellings, func(s []byte) bool { return bytes.Equal(s, bytes.TrimRight(raw, "\r\n")) })
	return spellings, max(0, saved), nil
}

// spelledAs returns the key in the spelling that has one of these IDs, or else unchanged. Earlier
// versions derived the key from the bytes of the file. Such a key keeps its ID, so that members of
// those versions can open every later keyring.
func spelledAs(ctx context.Context, kek KEK, clusterID string, ids ...string) KEK {
	p, is := kek.(passphraseKEK)
	if !is || !slices.ContainsFunc(ids, func(id string) bool { return Identity{ID: id}.Kind() == "passphrase" }) {
		return kek
	}
	spellings, saved, _ := p.load() // using the key reports the error
	textfile.Clear(spellings)
	for i := range spellings {
		p.spelling = (saved + i) % len(spellings)
		if identity, err := p.Identify(ctx, clusterID); err == nil && slices.Contains(ids, identity.ID) {
			return p
		}
	}
	return kek
}

// with calls use with the derived key and its ID. It derives them again only if the file or
// the cluster has changed. use must not keep the key.
func (p passphraseKEK) with(ctx context.Context, clusterID string, use func(key []byte, id string) error) error {
	if clusterID == "" {
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, errNoCluster)
	}
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
	case <-ctx.Done():
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, ctx.Err())
	}
	if err := ctx.Err(); err != nil { // both cases may have been ready
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, err)
	}
	spellings, _, err := p.load()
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
		_, _ = rand.Read(cache.pepper[:]) // never fails
		p.caches[p.spelling] = cache
	}
	if err := cache.derive(spellings[p.spelling], clusterID); err != nil {
		return fmt.Errorf("%w %s: %w", ErrKEK, p.path, err)
	}
	return cache.wrap.use(func(key []byte) error { return use(key, cache.id) })
}

func (d *derivedKeys) derive(phrase []byte, clusterID string) error {
	mac := hmac.New(sha256.New, d.pepper[:])
	mac.Write(additional(clusterID))
	mac.Write(phrase)
	if of := [sha256.Size]byte(mac.Sum(nil)); d.wrap == nil || of != d.of {
		salt := additional("keysteward passphrase",
			fmt.Sprintf("argon2id v=%d t=%d m=%d p=%d", argon2.Version, argonPasses, argonMemory, argonLanes), clusterID)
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
		d.of = of
		d.id = "passphrase:" + hex.EncodeToString(id)
	}
	return nil
}

// Check implements KEK. It reads the file without deriving the key.
func (p passphraseKEK) Check(context.Context) error {
	spellings, _, err := p.load()
	textfile.Clear(spellings)
	return err
}

// Identify implements KEK. Testing a passphrase against the ID costs as much as deriving
// its key.
func (p passphraseKEK) Identify(ctx context.Context, clusterID string) (identity Identity, err error) {
	err = p.with(ctx, clusterID, func(_ []byte, id string) error {
		identity.ID = id
		return nil
	})
	return identity, err
}

// Wrap implements KEK.
func (p passphraseKEK) Wrap(ctx context.Context, clusterID string, plaintext, additional []byte) (wrapped []byte, err error) {
	err = p.with(ctx, clusterID, func(key []byte, _ string) (err error) {
		wrapped, err = encrypt(key, plaintext, additional)
		return err
	})
	return wrapped, err
}

// Unwrap implements KEK.
func (p passphraseKEK) Unwrap(ctx context.Context, clusterID string, wrapped, additional []byte) (plaintext []byte, err error) {
	err = p.with(ctx, clusterID, func(key []byte, _ string) (err error) {
		plaintext, err = decrypt(key, wrapped, additional)
		return err
	})
	return plaintext, err
}
