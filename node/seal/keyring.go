package seal

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Keyring contains the decrypted data keys of a cluster. It exists only in the memory of an
// unsealed node and prints as redacted.
type Keyring struct {
	clusterID string
	current   uint32
	keys      dataKeys
	// backupSecret is a secret derived from the root key. The keys for backups and for browser
	// sessions are derived from it in turn.
	backupSecret *secretBytes
}

// Seal encrypts a record with the current data key.
func (k *Keyring) Seal(kind, id string, plaintext []byte) ([]byte, error) {
	sealed := binary.BigEndian.AppendUint32(nil, k.current)
	err := k.keys[k.current].use(func(key []byte) error {
		ciphertext, err := encrypt(key, plaintext, encodeAdditionalData("record", k.clusterID, kind, id))
		sealed = append(sealed, ciphertext...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("encrypt %s %s: %w", kind, id, err)
	}
	return sealed, nil
}

// Open decrypts the result of Seal. The kind and the ID must be the ones that were passed to Seal,
// or the error wraps [ErrOpen]. The caller clears the plaintext.
func (k *Keyring) Open(kind, id string, sealed []byte) ([]byte, error) {
	if len(sealed) < versionBytes {
		return nil, fmt.Errorf("decrypt %s %s: %w", kind, id, ErrOpen)
	}
	version := binary.BigEndian.Uint32(sealed)
	key, ok := k.keys[version]
	if !ok {
		return nil, fmt.Errorf("decrypt %s %s: no data key version %d: %w", kind, id, version, ErrOpen)
	}
	var plaintext []byte
	err := key.use(func(key []byte) (err error) {
		plaintext, err = decrypt(key, sealed[versionBytes:], encodeAdditionalData("record", k.clusterID, kind, id))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("decrypt %s %s: %w", kind, id, err)
	}
	return plaintext, nil
}

// hasAllDataKeys reports whether the keyring has every data key that a secret in the state uses. A
// keyring from another point in the log may lack some, for example while a node replays its log.
func (k *Keyring) hasAllDataKeys(state *fsmpb.SealState) bool {
	for _, t := range state.GetVersions() {
		if _, ok := k.keys[t.GetVersion()]; !ok && t.GetRecords() > 0 {
			return false
		}
	}
	return true
}

// The methods below have value receivers, so that a copy of a keyring is redacted too.

// String redacts the keys.
func (k Keyring) String() string { return "Keyring([redacted])" }

// GoString redacts the keys.
func (k Keyring) GoString() string { return k.String() }

// Format redacts the keys for every verb.
func (k Keyring) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, k.String()) }

// LogValue redacts the keys.
func (k Keyring) LogValue() slog.Value { return slog.StringValue(k.String()) }

// MarshalJSON redacts the keys.
func (k Keyring) MarshalJSON() ([]byte, error) { return json.Marshal(k.String()) }

// versionBytes is the size of the data key version that precedes the ciphertext of every secret.
const versionBytes = 4

func newDataKey() *secretBytes {
	key := make([]byte, KeySize)
	_, _ = rand.Read(key) // rand.Read never fails.
	return takeSecret(key)
}

// dataKeys maps versions to data keys.
type dataKeys map[uint32]*secretBytes

const dataKeyBytes = versionBytes + KeySize

// encode returns the current version, followed by each version and its key in ascending order. The
// format is binary, because a JSON encoder would leave copies of the keys in memory.
func (d dataKeys) encode(current uint32) ([]byte, error) {
	// Allocate the full capacity at once, because growing the slice would leave a copy of the keys
	// in memory.
	b := make([]byte, 0, versionBytes+len(d)*dataKeyBytes)
	b = binary.BigEndian.AppendUint32(b, current)
	for _, version := range d.versions() {
		err := d[version].use(func(key []byte) error {
			b = append(binary.BigEndian.AppendUint32(b, version), key...)
			return nil
		})
		if err != nil {
			clear(b)
			return nil, fmt.Errorf("data key version %d: %w", version, err)
		}
	}
	return b, nil
}

// versions returns all versions in ascending order.
func (d dataKeys) versions() []uint32 {
	versions := make([]uint32, 0, len(d))
	for version := range d {
		versions = append(versions, version)
	}
	slices.Sort(versions)
	return versions
}

func decodeDataKeys(b []byte) (current uint32, keys dataKeys, err error) {
	if len(b) < versionBytes || (len(b)-versionBytes)%dataKeyBytes != 0 {
		return 0, nil, fmt.Errorf("data keys have an invalid length of %d bytes: %w", len(b), ErrOpen)
	}
	current = binary.BigEndian.Uint32(b)
	keys = make(dataKeys)
	for entry := range slices.Chunk(b[versionBytes:], dataKeyBytes) {
		keys[binary.BigEndian.Uint32(entry)] = takeSecret(slices.Clone(entry[versionBytes:]))
	}
	if keys[current] == nil {
		return 0, nil, fmt.Errorf("missing current data key, version %d: %w", current, ErrOpen)
	}
	return current, keys, nil
}
