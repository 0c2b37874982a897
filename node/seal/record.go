package seal

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// keyringRecord is the keyring as it is stored in the state.
type keyringRecord struct {
	Version int `json:"version"`
	// Wraps maps the ID of each key-encryption key to the copy of the root key that it has
	// encrypted.
	Wraps map[string]wrappedRootKey `json:"wraps"`
	// Keys holds the data keys, encrypted with the root key.
	Keys []byte `json:"keys"`
	// Removed lists the IDs of removed key-encryption keys, newest last, so that a leaked key is
	// not added again by mistake.
	Removed []string `json:"removed,omitempty"`
	// Added says when each key of Wraps was added; see [Added]. It decides nothing, and is not
	// authenticated, because versions up to 0.10.0 must be able to open the keyring. They drop it
	// when they change the keyring.
	Added map[string]time.Time `json:"added,omitempty"`
}

const maxRemoved = 64

// wrappedRootKey is the root key, encrypted by one key-encryption key.
type wrappedRootKey struct {
	Root []byte `json:"root"`
	// Public and Version are copied from the key's [Identity] when the root key is wrapped.
	Public  []byte `json:"public,omitempty"`
	Version string `json:"version,omitempty"`
}

// identity returns the identity that the key-encryption key had when the root key was wrapped.
// For a KMS, the version is the one that encrypted. The plugin may have reported another just
// before.
func (w wrappedRootKey) identity(id string) Identity {
	identity := Identity{ID: id, Public: w.Public, Version: w.Version}
	if envelope, err := decodeEnvelope(w.Root); err == nil {
		identity.Version = envelope.KeyID
	}
	return identity
}

// These are the format versions of the stored keyring. The first version lacks the fields
// wrappedRootKey.Public, wrappedRootKey.Version and keyringRecord.Removed.
const (
	firstKeyring   = 1
	keyringVersion = 2
)

func encodeRecord(r keyringRecord) ([]byte, error) {
	b, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode keyring: %w", err)
	}
	return b, nil
}

func decodeRecord(b []byte) (keyringRecord, error) {
	var head struct {
		Version int `json:"version"`
	}
	var r keyringRecord
	err := json.Unmarshal(b, &head)
	switch {
	case err != nil:
	case head.Version == firstKeyring:
		r, err = decodeFirstVersion(b)
	case head.Version == keyringVersion:
		err = json.Unmarshal(b, &r)
	default:
		return r, fmt.Errorf("keyring has version %d, but this program supports version %d: %w",
			head.Version, keyringVersion, ErrOpen)
	}
	if err != nil {
		return r, fmt.Errorf("keyring: %w: %w", ErrOpen, err)
	}
	return r, nil
}

// decodeFirstVersion reads a record of the first version.
func decodeFirstVersion(b []byte) (keyringRecord, error) {
	var old struct {
		Wraps map[string][]byte `json:"wraps"`
		Keys  []byte            `json:"keys"`
	}
	if err := json.Unmarshal(b, &old); err != nil {
		return keyringRecord{}, err
	}
	r := keyringRecord{Version: firstKeyring, Wraps: make(map[string]wrappedRootKey, len(old.Wraps)), Keys: old.Keys}
	for id, root := range old.Wraps {
		r.Wraps[id] = wrappedRootKey{Root: root}
	}
	return r, nil
}

// additionalData returns the additional authenticated data for encrypting the data keys. It
// protects the record's unencrypted fields against tampering. It covers the cluster ID, r.Removed,
// and the ID, public key and version of each key-encryption key.
//
// Without this protection, an attacker who can write the record but lacks the root key could add
// their own public key. The next root key would then be encrypted for the attacker too.
func (r keyringRecord) additionalData(clusterID string) []byte {
	if r.Version == firstKeyring {
		return encodeAdditionalData("data-keys", clusterID)
	}
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(r.Wraps)) {
		parts = append(parts, id, string(r.Wraps[id].Public), r.Wraps[id].Version)
	}
	parts = append(parts, "removed")
	parts = append(parts, r.Removed...)
	sum := sha256.Sum256(encodeAdditionalData(parts...))
	return encodeAdditionalData("data-keys", clusterID, string(sum[:]))
}
