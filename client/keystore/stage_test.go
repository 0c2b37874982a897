package keystore

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// orderedDisk refuses to move a file while a power failure could still lose something that was
// staged.
type orderedDisk struct {
	hastyDisk
	// unsynced has the files that are being written, and the folders with a new entry.
	unsynced sync.Map
}

func (d *orderedDisk) mkdir(path string) error {
	defer d.unsynced.Store(filepath.Dir(path), true)
	return d.hastyDisk.mkdir(path)
}

func (d *orderedDisk) writeFile(path string, data []byte) error {
	d.unsynced.Store(path, true)
	defer d.unsynced.Delete(path)
	defer d.unsynced.Store(filepath.Dir(path), true)
	return d.hastyDisk.writeFile(path, data)
}

func (d *orderedDisk) syncFolder(path string) error {
	d.unsynced.Delete(path)
	return nil
}

func (d *orderedDisk) rename(from, to string) error {
	var unsynced []any
	for path := range d.unsynced.Range {
		unsynced = append(unsynced, path)
	}
	if len(unsynced) > 0 {
		return fmt.Errorf("%s is moved before the sync of %v", from, unsynced)
	}
	return d.hastyDisk.rename(from, to)
}

func TestNothingIsPublishedBeforeAllIsSynced(t *testing.T) {
	t.Parallel()
	forEachLayout(t, func(t *testing.T, layout Layout) {
		t.Helper()
		dir := t.TempDir()
		keys := testKeys(t, 50)
		options := cheapOptions()
		options.disk = &orderedDisk{}
		_, err := Write(t.Context(), dir, layout, keys, options)
		require.NoError(t, err)
		requireHolds(t, dir, keys)
	})
}
