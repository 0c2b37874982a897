package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// ErrDamaged says that data on disk differs from what the node wrote. The node must not start,
// because it could vote and lead while lacking entries or votes that it has acknowledged.
var ErrDamaged = errors.New("data of this node is damaged")

// These are the names of the stored values. Raft defines the first three. KeyNodeID holds the ID of
// the node that owns the log.
const (
	KeyCurrentTerm  = "CurrentTerm"
	KeyLastVoteTerm = "LastVoteTerm"
	KeyLastVoteCand = "LastVoteCand"
	KeyNodeID       = "KeystewardNodeID"
)

// ValueNames lists the names of all values that are stored besides the log entries.
var ValueNames = []string{KeyCurrentTerm, KeyLastVoteTerm, KeyLastVoteCand, KeyNodeID}

// A key in the store is one of these letters, followed by the index of an entry (8 bytes, big
// endian) or the name of a value.
const (
	kindEntry = 'e'
	kindValue = 'v'

	indexBytes = 8
	sumBytes   = 4
	// headerBytes is the size of the header before the data of an entry. The header holds the term,
	// the append time (Unix time in nanoseconds), the type and the checksum.
	headerBytes = 8 + 8 + 1 + sumBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func entryKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindEntry}, index)
}

func valueKey(name []byte) []byte { return append([]byte{kindValue}, name...) }

// putEntry encodes an entry into the key and value buffers of a batch operation.
func putEntry(key, value []byte, l *raft.Log) {
	key[0] = kindEntry
	binary.BigEndian.PutUint64(key[1:], l.Index)
	binary.BigEndian.PutUint64(value, l.Term)
	var at uint64
	if !l.AppendedAt.IsZero() {
		at = uint64(l.AppendedAt.UnixNano())
	}
	binary.BigEndian.PutUint64(value[8:], at)
	value[16] = byte(l.Type)
	copy(value[headerBytes:], l.Data)
	binary.BigEndian.PutUint32(value[headerBytes-sumBytes:], entrySum(key, value))
}

// entrySum returns the checksum of an entry. It covers the key and all of the value except the
// checksum field.
func entrySum(key, value []byte) uint32 {
	sum := crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value[:headerBytes-sumBytes])
	return crc32.Update(sum, castagnoli, value[headerBytes:])
}

// readEntry decodes and copies an entry.
func readEntry(key, value []byte, l *raft.Log) error {
	if err := checkEntry(key, value, l); err != nil {
		return err
	}
	l.Data = append([]byte(nil), value[headerBytes:]...)
	return nil
}

// checkEntry verifies an entry, and decodes everything except its data.
func checkEntry(key, value []byte, l *raft.Log) error {
	if len(key) != 1+indexBytes {
		return fmt.Errorf("%w: invalid log key %x", ErrDamaged, key)
	}
	index := binary.BigEndian.Uint64(key[1:])
	if len(value) < headerBytes {
		return fmt.Errorf("%w: log entry %d has only %d bytes", ErrDamaged, index, len(value))
	}
	if binary.BigEndian.Uint32(value[headerBytes-sumBytes:]) != entrySum(key, value) {
		return fmt.Errorf("%w: log entry %d does not match its checksum", ErrDamaged, index)
	}
	*l = raft.Log{Index: index, Term: binary.BigEndian.Uint64(value), Type: raft.LogType(value[16])}
	if at := binary.BigEndian.Uint64(value[8:]); at != 0 {
		l.AppendedAt = time.Unix(0, int64(at)) //nolint:gosec // putEntry wrote an int64
	}
	return nil
}

// AddChecksum returns the stored form of a value: the value followed by its checksum.
func AddChecksum(name, value []byte) []byte {
	b := make([]byte, 0, len(value)+sumBytes)
	return binary.BigEndian.AppendUint32(append(b, value...), valueSum(name, value))
}

func valueSum(name, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(name, castagnoli), castagnoli, value)
}

// VerifyChecksum returns a stored value without its checksum. The result shares the memory
// of b.
func VerifyChecksum(name, b []byte) ([]byte, error) {
	at := len(b) - sumBytes
	if at < 0 || binary.BigEndian.Uint32(b[at:]) != valueSum(name, b[:at]) {
		return nil, fmt.Errorf("%w: value %s does not match its checksum", ErrDamaged, name)
	}
	return b[:at], nil
}

// Number decodes a numeric value.
func Number(name, b []byte) (uint64, error) {
	if len(b) != indexBytes {
		return 0, fmt.Errorf("%w: value %s has %d bytes", ErrDamaged, name, len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}
