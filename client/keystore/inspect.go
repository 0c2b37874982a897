package keystore

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// occupiedAdvice is appended to error messages about an occupied folder.
const occupiedAdvice = "choose another folder, or move these files away"

// folderState describes a folder that has a manifest or is empty.
type folderState struct {
	// manifest is nil if the folder is empty.
	manifest *manifest
	// damaged contains the names of files that are missing or changed.
	damaged map[string]bool
	// modes maps each file and folder that has a wrong mode to its correct mode.
	modes map[string]os.FileMode
	// keys contains the public keys in the manifest.
	keys map[validator.PublicKey]bool
}

// inspect compares the folder's files with its manifest. The folder must be empty, or must have
// been written by this package in the given layout. Otherwise the error wraps ErrOccupied.
func (f *folder) inspect(layout Layout) (folderState, error) {
	m, err := readManifest(f.path)
	if err != nil {
		return folderState{}, fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if m == nil {
		return folderState{}, f.requireEmpty(layout)
	}
	if m.Layout != layout {
		return folderState{}, fmt.Errorf("%w: %s contains keys in the layout of %s, not %s. "+
			"Keys in two folders can be slashed: use the existing layout, "+
			"or stop the validator that uses this folder and move the folder away",
			ErrOccupied, f.path, m.Layout, layout)
	}
	found := folderState{
		manifest: m,
		damaged:  map[string]bool{},
		modes:    map[string]os.FileMode{},
		keys:     map[validator.PublicKey]bool{},
	}
	for _, key := range m.PublicKeys {
		found.keys[key] = true
	}
	foreign, err := f.foreignKeys(found)
	if err != nil {
		return folderState{}, fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if len(foreign) > 0 {
		return folderState{}, fmt.Errorf("%w: %s contains keys of other programs: %s: %s",
			ErrOccupied, f.path, shortList(foreign), occupiedAdvice)
	}
	f.findDamage(found)
	return found, nil
}

// requireEmpty fails unless the folder is empty. Slashing protection files are ignored if the
// layout keeps its keystores in subfolders. For Prysm, the folder PrysmData is ignored too.
func (f *folder) requireEmpty(layout Layout) error {
	names, err := f.entries()
	if err != nil {
		return fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if layout.roots() != nil {
		names = slices.DeleteFunc(names, func(name string) bool {
			isPrysmData := layout == Prysm && name == PrysmData
			return isSlashingProtection(f.pathOf(name)) || isPrysmData
		})
	}
	if len(names) > 0 {
		return fmt.Errorf("%w: %s contains %s, but no Keysteward manifest: %s",
			ErrOccupied, f.path, shortList(names), occupiedAdvice)
	}
	return nil
}

// foreignKeys lists files that a validator client might load as keys, and that the manifest
// does not contain.
func (f *folder) foreignKeys(found folderState) ([]string, error) {
	var foreign []string
	examine := func(name string, isFile bool) {
		_, recorded := found.manifest.Files[name]
		key, named := keyIn(name)
		unlisted := named && !found.keys[key] && !slices.Contains(found.manifest.Revoked, key)
		if !recorded && (unlisted || (isFile && found.manifest.Layout.looksLikeKeystore(name))) {
			foreign = append(foreign, name)
		}
	}
	roots := found.manifest.Layout.roots()
	if roots == nil {
		names, err := f.entries()
		for _, name := range names {
			examine(name, true)
		}
		return foreign, err
	}
	for _, root := range roots {
		err := filepath.WalkDir(f.pathOf(root), func(full string, entry fs.DirEntry, err error) error {
			if err != nil {
				if os.IsNotExist(err) {
					// A missing file counts as damage, which findDamage detects.
					return nil
				}
				return err
			}
			name, err := filepath.Rel(f.path, full)
			examine(filepath.ToSlash(name), !entry.IsDir())
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return foreign, nil
}

// findDamage compares every file with the manifest.
func (f *folder) findDamage(found folderState) {
	for name, want := range found.manifest.Files {
		if !isIntact(f.pathOf(name), want) {
			found.damaged[name] = true
			continue
		}
		f.checkMode(found, name, fileMode)
		for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
			f.checkMode(found, parent, folderMode)
		}
	}
}

func (f *folder) checkMode(found folderState, name string, want os.FileMode) {
	if info, err := os.Lstat(f.pathOf(name)); err == nil && info.Mode().Perm() != want {
		found.modes[name] = want
	}
}

// missing returns the wanted keys whose files are missing or damaged. Every key in the folder must
// be listed in wanted, options.Ended or options.Revoked. Otherwise the error wraps ErrOtherKeys.
func (s folderState) missing(layout Layout, wanted []Key, options Options, where string) ([]Key, error) {
	if s.manifest == nil {
		return wanted, nil
	}
	requested := map[validator.PublicKey]bool{}
	var need []Key
	for _, key := range wanted {
		public := key.publicKey()
		requested[public] = true
		if !s.keys[public] || s.isDamaged(layout, public) {
			need = append(need, key)
		}
	}
	var others []string
	for _, key := range s.manifest.PublicKeys {
		if !requested[key] && !slices.Contains(options.Ended, key) && !slices.Contains(options.Revoked, key) {
			others = append(others, key.String())
		}
	}
	if len(others) > 0 {
		return nil, fmt.Errorf("%w: %s contains %s", ErrOtherKeys, where, shortList(others))
	}
	if layout == Prysm && (len(need) > 0 || len(s.listedInManifest(options.Revoked)) > 0) {
		// Prysm's wallet holds all keys in one file, so all are written again.
		return wanted, nil
	}
	return need, nil
}

// isDamaged reports whether a file of this key is damaged.
func (s folderState) isDamaged(layout Layout, key validator.PublicKey) bool {
	if layout == Prysm {
		return len(s.damaged) > 0
	}
	names := []string{pathsByLayout[layout].keystorePath(key), pathsByLayout[layout].passwordPath(key)}
	return slices.ContainsFunc(names, func(name string) bool {
		_, recorded := s.manifest.Files[name]
		return s.damaged[name] || !recorded
	})
}

// shortList joins names for a message, and abbreviates a long list.
func shortList(names []string) string {
	const shown = 3
	slices.Sort(names)
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// maxProtection bounds the size of a slashing protection file in bytes.
const maxProtection = 16 << 20

// isSlashingProtection reports whether the file is a slashing protection file (EIP-3076).
func isSlashingProtection(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxProtection {
		return false
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	var file struct {
		Metadata struct {
			Version string `json:"interchange_format_version"`
		} `json:"metadata"`
		Crypto json.RawMessage `json:"crypto"` // Only a keystore has this field.
	}
	return json.Unmarshal(raw, &file) == nil && file.Metadata.Version != "" && file.Crypto == nil
}
