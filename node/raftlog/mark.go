package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
)

// markFile is the name of the file that records how far the log was written; see [mark]. The file
// is in the store's folder, and Pebble ignores it.
const markFile = "MARK"

// mark records a position that the log is known to have reached. It is needed because Pebble cannot
// tell whether a log has lost its end or was always that short. The mark is updated after each
// write, without a sync. So the mark survives a crash of the process. After a power failure it may
// be too low, but never too high. Before entries are deleted from the end of the log, the mark is
// lowered and synced.
type mark struct {
	// last and lastTerm are the index and the term of the newest entry.
	last, lastTerm uint64
	term, voteTerm uint64
}

const markBytes = 8 + 4*8 + sumBytes

var markMagic = [8]byte{'k', 's', 'w', 'm', 'a', 'r', 'k', '1'}

func (m mark) encode() []byte {
	b := append(make([]byte, 0, markBytes), markMagic[:]...)
	for _, v := range []uint64{m.last, m.lastTerm, m.term, m.voteTerm} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readMark reads the folder's MARK file, which records how far the log was written. A missing file
// counts as damage.
func readMark(folder string) (m mark, err error) {
	path := filepath.Join(folder, markFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, fmt.Errorf("%w: %s is missing", ErrDamaged, path)
	}
	if err != nil {
		return m, err
	}
	at := len(b) - sumBytes
	hasForm := len(b) == markBytes && [8]byte(b) == markMagic
	if !hasForm || binary.BigEndian.Uint32(b[at:]) != crc32.Checksum(b[:at], castagnoli) {
		return m, fmt.Errorf("%w: %s does not match its checksum", ErrDamaged, path)
	}
	for i, v := range []*uint64{&m.last, &m.lastTerm, &m.term, &m.voteTerm} {
		*v = binary.BigEndian.Uint64(b[8+8*i:])
	}
	return m, nil
}

type marker struct {
	mark
	file *os.File
}

// openMarker opens or creates the folder's MARK file, writes the log position m to it, and syncs
// it.
func openMarker(folder string, m mark) (*marker, error) {
	f, err := os.OpenFile(filepath.Join(folder, markFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	k := &marker{file: f}
	if err := errors.Join(k.write(m), f.Sync()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return k, nil
}

func (k *marker) write(m mark) error {
	k.mark = m
	_, err := k.file.WriteAt(m.encode(), 0)
	return err
}

// raise records the new log position m after a write to the store. It does not sync the file.
func (k *marker) raise(m mark) error {
	if m == k.mark {
		return nil
	}
	return k.write(m)
}

// lower records the earlier log position m and syncs the file. It must be called before entries are
// deleted from the end of the log.
func (k *marker) lower(m mark) error {
	if err := k.write(m); err != nil {
		return err
	}
	return k.file.Sync()
}
