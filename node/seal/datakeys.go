package seal

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
)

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

// encode returns the current version, followed by each version and its key in ascending order. The format is binary, because
// a JSON encoder would leave copies of the keys in memory.
func (d dataKeys) encode(current uint32) ([]byte, error) {
	// Allocate the full capacity at once, because growing the slice would leave a copy of the keys in memory.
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
		return 0, nil, fmt.Errorf("data keys of %d bytes: %w", len(b), ErrOpen)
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
