package keystore

import (
	"os"
	"path"
	"path/filepath"
	"slices"
)

// rollBack cleans up after an earlier write by removing its hidden staging folder. If that folder
// still contains a manifest, the write was interrupted, and rollBack also removes the files that
// were already moved to the destination.
//
// Files that the destination's own manifest lists are kept, even if the interrupted write replaced
// them. The next write checks them against that manifest.
func (f *folder) rollBack(stage string) error {
	present, err := readManifest(f.path)
	if err != nil {
		return err
	}
	// The staged manifest serves as the journal. If it cannot be read, the run ended before it
	// moved any file, so there is nothing to undo.
	if journal, err := readManifest(f.pathOf(stage)); err == nil && journal != nil {
		if err := f.removeMoved(journal, present); err != nil {
			return err
		}
	}
	return f.removeTree(f.pathOf(stage))
}

// removeMoved removes the files that an unfinished run moved into place, and any folders that this
// leaves empty. Those files are listed in the run's manifest (journal), but not in the
// destination's manifest (present).
func (f *folder) removeMoved(journal, present *manifest) error {
	folders := map[string]bool{}
	for name, sum := range journal.Files {
		if present != nil && present.Files[name] != "" {
			continue
		}
		for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
			folders[parent] = true
		}
		if isIntact(f.pathOf(name), sum) {
			if err := f.disk.remove(f.pathOf(name)); err != nil {
				return err
			}
		}
	}
	deepest := make([]string, 0, len(folders))
	for name := range folders {
		deepest = append(deepest, name)
	}
	slices.SortFunc(deepest, func(a, b string) int { return len(b) - len(a) })
	for _, name := range deepest {
		if entries, err := os.ReadDir(f.pathOf(name)); err != nil || len(entries) > 0 {
			// The folder was already removed, or is not empty.
			continue
		}
		if err := f.disk.remove(f.pathOf(name)); err != nil {
			return err
		}
	}
	return f.disk.syncFolder(f.path)
}

// removeTree removes a folder with its content. It uses f.disk instead of os.RemoveAll, so that
// tests can make it fail.
func (f *folder) removeTree(root string) error {
	entries, err := os.ReadDir(root)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, entry := range entries {
		full := filepath.Join(root, entry.Name())
		if entry.IsDir() {
			err = f.removeTree(full)
		} else {
			err = f.disk.remove(full)
		}
		if err != nil {
			return err
		}
	}
	return f.disk.remove(root)
}
