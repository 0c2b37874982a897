package seal

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// errNoCluster says that the cluster ID is empty. Without that ID, a keyring would not be bound to
// one cluster.
var errNoCluster = errors.New("keyring without a cluster ID")

// ErrCannotWrap says that this node cannot wrap the root key for a key-encryption key, because the
// key is not available on this node and has no public part.
var ErrCannotWrap = errors.New("this node cannot wrap the root key with key-encryption key")

// openedKeyring is a keyring together with its decrypted root key. The root key is in memory only
// while the keyring is being opened or changed.
type openedKeyring struct {
	Keyring

	root []byte
	rec  keyringRecord
}

// zero clears the root key; the data keys stay in the keyring.
func (r *openedKeyring) zero() { clear(r.root) }

// NewKeyring creates a root key and a first data key, and returns the encoded keyring. The root key
// is wrapped with every available key in keks. The state machine installs the result only if the
// cluster has no keyring yet.
func NewKeyring(ctx context.Context, clusterID string, keks ...KEK) ([]byte, error) {
	if clusterID == "" {
		return nil, errNoCluster
	}
	r := &openedKeyring{
		Keyring: Keyring{clusterID: clusterID, current: 1, keys: dataKeys{1: newDataKey()}},
		root:    newRoot(),
		rec:     keyringRecord{Wraps: make(map[string]wrappedRootKey)},
	}
	defer r.zero()
	var failures []error
	for _, kek := range keks {
		failures = append(failures, r.wrapWithKEK(ctx, kek))
	}
	if len(r.rec.Wraps) == 0 {
		return nil, fmt.Errorf("new keyring: %w", joinOnOneLine(failures))
	}
	r.rec.Added = r.rec.datesAfterChange(keyringRecord{}, nil)
	return r.encode()
}

func newRoot() []byte {
	root := make([]byte, KeySize)
	_, _ = rand.Read(root) // rand.Read never fails.
	return root
}

// decryptKeyring decrypts a keyring with the first of keks that opens it. The caller must call the
// result's zero method to clear the root key.
func decryptKeyring(ctx context.Context, clusterID string, encoded []byte, keks []KEK) (*openedKeyring, error) {
	if clusterID == "" {
		return nil, errNoCluster
	}
	rec, err := decodeRecord(encoded)
	if err != nil {
		return nil, err
	}
	failures := []error{fmt.Errorf("%w: none configured", ErrNotWrapped)}
	for i, kek := range keks {
		r, err := openWithKEK(ctx, clusterID, rec, kek)
		if err == nil {
			return r, nil
		}
		if i == 0 {
			failures = failures[:0]
		}
		failures = append(failures, err)
	}
	return nil, fmt.Errorf("open keyring: %w", joinOnOneLine(failures))
}

// withMatchingSpelling picks the byte encoding of a passphrase that this keyring was written with,
// and returns the key-encryption key for it. The same passphrase can be encoded in several ways,
// and each gives a different key ID (see spelledAs). A key that is still in the keyring is
// preferred to one that was removed from it. If kek is not a passphrase, it is returned unchanged.
func (r keyringRecord) withMatchingSpelling(ctx context.Context, kek KEK, clusterID string) KEK {
	kek = spelledAs(ctx, kek, clusterID, r.Removed...)
	return spelledAs(ctx, kek, clusterID, slices.Collect(maps.Keys(r.Wraps))...)
}

func openWithKEK(ctx context.Context, clusterID string, rec keyringRecord, kek KEK) (*openedKeyring, error) {
	kek = rec.withMatchingSpelling(ctx, kek, clusterID)
	identity, err := kek.Identify(ctx, clusterID)
	if err != nil {
		return nil, err
	}
	wrapped, ok := rec.Wraps[identity.ID]
	if !ok {
		return nil, fmt.Errorf("%w: this node has %s, the keyring needs %s",
			ErrNotWrapped, identity.ID, strings.Join(slices.Sorted(maps.Keys(rec.Wraps)), " or "))
	}
	root, err := kek.Unwrap(ctx, clusterID, wrapped.Root, encodeAdditionalData("root-key", clusterID, identity.ID))
	if err != nil {
		return nil, fmt.Errorf("unwrap root key with %s: %w", identity.ID, err)
	}
	plain, err := decrypt(root, rec.Keys, rec.additionalData(clusterID))
	if err != nil {
		clear(root)
		return nil, fmt.Errorf("open data keys: %w", err)
	}
	defer clear(plain)
	current, keys, err := decodeDataKeys(plain)
	if err != nil {
		clear(root)
		return nil, err
	}
	r := &openedKeyring{Keyring: Keyring{clusterID: clusterID, current: current, keys: keys}, root: root, rec: rec}
	if err := r.deriveBackupSecret(); err != nil {
		r.zero()
		return nil, err
	}
	return r, nil
}

// encode encrypts the data keys and returns the keyring's record.
func (r *openedKeyring) encode() ([]byte, error) {
	r.rec.Version = keyringVersion
	plain, err := r.keys.encode(r.current)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	r.rec.Keys, err = encrypt(r.root, plain, r.rec.additionalData(r.clusterID))
	if err != nil {
		return nil, fmt.Errorf("seal data keys: %w", err)
	}
	return encodeRecord(r.rec)
}

// wrapWithKEK wraps the root key with one of this node's keys.
func (r *openedKeyring) wrapWithKEK(ctx context.Context, kek KEK) error {
	identity, err := kek.Identify(ctx, r.clusterID)
	if err != nil {
		return err
	}
	root, err := kek.Wrap(ctx, r.clusterID, r.root, encodeAdditionalData("root-key", r.clusterID, identity.ID))
	if err != nil {
		return fmt.Errorf("wrap root key with %s: %w", identity.ID, err)
	}
	r.rec.Wraps[identity.ID] = wrappedRootKey{Root: root, Public: identity.Public, Version: identity.Version}
	return nil
}

// wrapWithPublicKey wraps the root key with the public part of a key-encryption key.
func (r *openedKeyring) wrapWithPublicKey(to Identity) error {
	root, err := WrapFor(to, r.root, encodeAdditionalData("root-key", r.clusterID, to.ID))
	if err != nil {
		return fmt.Errorf("wrap root key for %s: %w", to.ID, err)
	}
	r.rec.Wraps[to.ID] = wrappedRootKey{Root: root, Public: to.Public, Version: to.Version}
	return nil
}

// wrapForIdentity wraps the root key for the key-encryption key that to identifies. If that key has
// a public part, wrapForIdentity uses it, and needs no access to the device that holds the private
// part. Otherwise this node must have the key itself, in keks.
func (r *openedKeyring) wrapForIdentity(ctx context.Context, to Identity, keks []KEK) error {
	if len(to.Public) > 0 {
		return r.wrapWithPublicKey(to)
	}
	failures := []error{fmt.Errorf("%w %s: add it to --seal of this node", ErrCannotWrap, to.ID)}
	for _, kek := range keks {
		kek = spelledAs(ctx, kek, r.clusterID, to.ID)
		identity, err := kek.Identify(ctx, r.clusterID)
		switch {
		case err != nil:
			failures = append(failures, err)
		case identity.ID == to.ID:
			return r.wrapWithKEK(ctx, kek)
		}
	}
	return joinOnOneLine(failures)
}

// rotate adds a data key for all new secrets.
func (r *openedKeyring) rotate() {
	// Copy the map, so that a Keyring that shares it is not modified.
	r.keys = maps.Clone(r.keys)
	r.current++
	r.keys[r.current] = newDataKey()
}

// rotateRootKey creates a new root key and wraps it for every key-encryption key that is still in
// the record. It fails if one of those keys is unavailable on this node and has no public part.
func (r *openedKeyring) rotateRootKey(ctx context.Context, keks []KEK) error {
	r.zero()
	r.root = newRoot()
	if err := r.deriveBackupSecret(); err != nil {
		return err
	}
	old := r.rec.Wraps
	r.rec.Wraps = make(map[string]wrappedRootKey, len(old))
	for _, id := range slices.Sorted(maps.Keys(old)) {
		if err := r.wrapForIdentity(ctx, old[id].identity(id), keks); err != nil {
			return err
		}
	}
	return nil
}

// prune deletes data keys older than this version.
func (r *openedKeyring) prune(oldest uint32) {
	r.keys = maps.Clone(r.keys)
	maps.DeleteFunc(r.keys, func(version uint32, _ *secretBytes) bool { return version < oldest })
}
