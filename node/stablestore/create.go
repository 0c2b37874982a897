package stablestore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/raftlog"
)

// Values maps the names of stored values to their content.
type Values map[string][]byte

// Equal reports whether v and other agree on every value in raftlog.ValueNames.
func (v Values) Equal(other Values) bool {
	for _, name := range raftlog.ValueNames {
		if !bytes.Equal(v[name], other[name]) {
			return false
		}
	}
	return true
}

// Create atomically replaces the store with a new one that has these values. It reads the new file
// back before it renames it.
func Create(dataDir string, values Values) error {
	path := filepath.Join(dataDir, File)
	unfinished := path + atomicfile.Suffix
	// A crash may have left an unfinished file.
	if err := os.Remove(unfinished); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("create the file for the Raft term and vote: %w", err)
	}
	err := writeValues(unfinished, values)
	if err == nil {
		var written Values
		written, err = readFile(unfinished)
		if err == nil && !written.Equal(values) {
			err = fmt.Errorf("%w: %s does not contain the values written to it", raftlog.ErrDamaged, unfinished)
		}
	}
	if err == nil {
		err = os.Rename(unfinished, path)
	}
	if err != nil {
		return fmt.Errorf("create the file for the Raft term and vote: %w", err)
	}
	return atomicfile.SyncFolder(dataDir)
}

func writeValues(path string, values Values) (err error) {
	db, err := openFile(path, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, catchPanic(path, db.Close)) }()
	for name, value := range values {
		set := func() error { return db.Set([]byte(name), raftlog.AddChecksum([]byte(name), value)) }
		if err := catchPanic(path, set); err != nil {
			return err
		}
	}
	return nil
}

// Read returns all values in a data folder's store and changes nothing. The error wraps
// raftlog.ErrDamaged if they differ from what was written.
func Read(dataDir string) (Values, error) { return readFile(filepath.Join(dataDir, File)) }

func readFile(path string) (values Values, err error) {
	if err := checkExists(path); err != nil {
		return nil, err
	}
	db, err := openFile(path, true)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, catchPanic(path, db.Close)) }()
	values = Values{}
	for _, name := range raftlog.ValueNames {
		value, err := get(path, db, []byte(name))
		if errors.Is(err, raftlog.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		values[name] = value
	}
	return values, nil
}
