package wire

import (
	"errors"
	"fmt"
	"iter"
)

// MaxImport is the maximum number of keys in one import.
const MaxImport = 1000

// In the plaintext of [SealedKeys].Sealed, each key consists of the compressed BLS public key,
// followed by the secret key in big-endian order. These are their lengths in bytes.
const (
	importPubkey = 48
	importSecret = 32
	// ImportRecord is the length of one key in the plaintext.
	ImportRecord = importPubkey + importSecret
)

// ErrImport is wrapped by errors about malformed plaintexts of imports.
var ErrImport = errors.New("malformed keys to import")

// ImportInfo is the HPKE info for imported keys.
func ImportInfo(clusterID string) []byte {
	return lengthPrefixed("keysteward/v1/import-keys", clusterID)
}

// AppendImport appends a key to a plaintext, which the caller must zero after use. The plaintext
// should have [ImportRecord] bytes of spare capacity. Otherwise it is reallocated, and copies of
// secrets remain in memory.
func AppendImport(plaintext []byte, pubkey [importPubkey]byte, secret []byte) ([]byte, error) {
	if len(secret) != importSecret {
		return plaintext, fmt.Errorf("%w: a secret of %d bytes", ErrImport, len(secret))
	}
	return append(append(plaintext, pubkey[:]...), secret...), nil
}

// ImportRecords parses a plaintext that [AppendImport] built. It returns the number of keys, and an
// iterator over each public key and its secret. The secrets are not copies: they point into
// plaintext.
func ImportRecords(plaintext []byte) (n int, records iter.Seq2[[importPubkey]byte, []byte], err error) {
	n = len(plaintext) / ImportRecord
	if n == 0 || n > MaxImport || len(plaintext)%ImportRecord != 0 {
		return 0, nil, fmt.Errorf("%w: got %d bytes, expected %d bytes per key and 1 to %d keys",
			ErrImport, len(plaintext), ImportRecord, MaxImport)
	}
	return n, func(yield func([importPubkey]byte, []byte) bool) {
		for at := 0; at < len(plaintext); at += ImportRecord {
			record := plaintext[at : at+ImportRecord]
			if !yield([importPubkey]byte(record), record[importPubkey:]) {
				return
			}
		}
	}, nil
}
