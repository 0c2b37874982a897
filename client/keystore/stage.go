package keystore

import (
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/client/internal/diskwork"
)

// newStageName returns a random name for a hidden staging folder.
func newStageName(random io.Reader) (string, error) {
	var suffix [8]byte
	if _, err := io.ReadFull(random, suffix[:]); err != nil {
		return "", fmt.Errorf("generate folder name: %w", err)
	}
	return stagePrefix + hex.EncodeToString(suffix[:]), nil
}

// stage creates the staging folder, and writes and syncs the files in it. It then writes the new
// manifest there, which tells a rollback which files to remove.
func (f *folder) stage(stage string, files []file, next []byte) error {
	if err := f.disk.mkdir(f.pathOf(stage)); err != nil {
		return err
	}
	folders := map[string]bool{f.pathOf(stage): true}
	for _, file := range files {
		if err := f.stageFolders(f.pathOf(path.Join(stage, path.Dir(file.name))), folders); err != nil {
			return err
		}
	}
	err := diskwork.Each(files, func(one file) error {
		return f.disk.writeFile(f.pathOf(path.Join(stage, one.name)), one.data)
	})
	if err != nil {
		return err
	}
	if err := f.syncFolders(folders); err != nil {
		return err
	}
	if err := f.disk.writeFile(f.pathOf(path.Join(stage, ManifestFile)), next); err != nil {
		return err
	}
	if err := f.disk.syncFolder(f.pathOf(stage)); err != nil {
		return err
	}
	return f.disk.syncFolder(f.path)
}

// stageFolders creates a folder and its missing parents. The set "made" tracks which folders have
// been created.
func (f *folder) stageFolders(name string, made map[string]bool) error {
	if made[name] {
		return nil
	}
	if err := f.stageFolders(filepath.Dir(name), made); err != nil {
		return err
	}
	made[name] = true
	return f.disk.mkdir(name)
}

func (f *folder) syncFolders(paths map[string]bool) error {
	return diskwork.Each(slices.Collect(maps.Keys(paths)), f.disk.syncFolder)
}

// publish moves the staged files into place: first the passwords, then the keystores. After syncing
// these, it moves the manifest, which marks the folder as complete.
func (f *folder) publish(stage string, layout Layout) error {
	entries, err := os.ReadDir(f.pathOf(stage))
	if err != nil {
		return err
	}
	var names []string
	for _, entry := range entries {
		if entry.Name() != ManifestFile {
			names = append(names, entry.Name())
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return publishOrder(layout, a) - publishOrder(layout, b) })
	changed := map[string]bool{f.path: true}
	for _, name := range names {
		if err := f.merge(f.pathOf(path.Join(stage, name)), f.pathOf(name), changed); err != nil {
			return err
		}
	}
	if err := f.syncFolders(changed); err != nil {
		return err
	}
	if err := f.disk.rename(f.pathOf(path.Join(stage, ManifestFile)), f.pathOf(ManifestFile)); err != nil {
		return err
	}
	return f.disk.syncFolder(f.path)
}

func publishOrder(layout Layout, name string) int {
	if layout.isPassword(name) {
		return 0
	}
	return 1
}

// merge moves a file or folder with as few renames as possible. The folders that the caller must
// sync afterwards are added to the set "changed".
func (f *folder) merge(from, to string, changed map[string]bool) error {
	source, err := os.Lstat(from)
	if err != nil {
		return err
	}
	target, err := os.Lstat(to)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if err != nil || (!source.IsDir() && target.Mode().IsRegular()) {
		changed[filepath.Dir(to)] = true
		return f.disk.rename(from, to)
	}
	if !source.IsDir() || !target.IsDir() {
		return fmt.Errorf("%w: %s exists", ErrOccupied, to)
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := f.merge(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name()), changed); err != nil {
			return err
		}
	}
	return f.disk.remove(from)
}

// recover removes what killed processes left unfinished. The folder's lock guarantees that no other
// process is still writing.
func (f *folder) recover() error {
	entries, err := os.ReadDir(f.path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), stagePrefix) && entry.IsDir() {
			if err := f.rollBack(entry.Name()); err != nil {
				return err
			}
		}
	}
	return nil
}
