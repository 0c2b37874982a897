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

// wayOut ends messages about an occupied folder.
const wayOut = "choose another folder, or move these files away"

// held is the state of a folder with a manifest, or of an empty one.
type held struct {
	manifest *manifest                    // nil if the folder is empty
	damaged  map[string]bool              // names of files that are missing or changed
	modes    map[string]os.FileMode       // names of files and folders with a wrong mode, and the right one
	keys     map[validator.PublicKey]bool // of the manifest
}

// inspect returns ErrOccupied unless the folder is empty or has this package's files in this
// layout.
func (f *folder) inspect(layout Layout) (held, error) {
	m, err := readManifest(f.path)
	if err != nil {
		return held{}, fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if m == nil {
		return held{}, f.requireEmpty(layout)
	}
	if m.Layout != layout {
		return held{}, fmt.Errorf("%w: %s contains keys in the layout of %s, not %s. Keys in two folders can be slashed: "+
			"use the existing layout, or stop the validator that uses this folder and move the folder away",
			ErrOccupied, f.path, m.Layout, layout)
	}
	found := held{manifest: m, damaged: map[string]bool{}, modes: map[string]os.FileMode{}, keys: map[validator.PublicKey]bool{}}
	for _, key := range m.PublicKeys {
		found.keys[key] = true
	}
	foreign, err := f.foreignKeys(found)
	if err != nil {
		return held{}, fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if len(foreign) > 0 {
		return held{}, fmt.Errorf("%w: %s contains keys of other programs: %s: %s", ErrOccupied, f.path, several(foreign), wayOut)
	}
	f.findDamage(found)
	return found, nil
}

// requireEmpty accepts a slashing protection file if the validator client reads keys in
// subfolders only.
func (f *folder) requireEmpty(layout Layout) error {
	names, err := f.entries()
	if err != nil {
		return fmt.Errorf("inspect folder %s: %w", f.path, err)
	}
	if layout.roots() != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return protects(f.at(name)) || layout == Prysm && name == PrysmData })
	}
	if len(names) > 0 {
		return fmt.Errorf("%w: %s contains %s, but no manifest of keysteward: %s", ErrOccupied, f.path, several(names), wayOut)
	}
	return nil
}

// foreignKeys lists files that a validator client might load as keys, and that the manifest
// does not contain.
func (f *folder) foreignKeys(found held) ([]string, error) {
	var foreign []string
	look := func(name string, isFile bool) {
		_, recorded := found.manifest.Files[name]
		key, named := keyIn(name)
		strange := named && !found.keys[key] && !slices.Contains(found.manifest.Revoked, key)
		if !recorded && (strange || (isFile && found.manifest.Layout.looksLikeKeystore(name))) {
			foreign = append(foreign, name)
		}
	}
	roots := found.manifest.Layout.roots()
	if roots == nil {
		names, err := f.entries()
		for _, name := range names {
			look(name, true)
		}
		return foreign, err
	}
	for _, root := range roots {
		err := filepath.WalkDir(f.at(root), func(full string, entry fs.DirEntry, err error) error {
			if err != nil {
				if os.IsNotExist(err) {
					return nil // damage, not occupation
				}
				return err
			}
			name, err := filepath.Rel(f.path, full)
			look(filepath.ToSlash(name), !entry.IsDir())
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return foreign, nil
}

// findDamage compares every file with the manifest.
func (f *folder) findDamage(found held) {
	for name, want := range found.manifest.Files {
		if !intact(f.at(name), want) {
			found.damaged[name] = true
			continue
		}
		f.checkMode(found, name, fileMode)
		for above := path.Dir(name); above != "."; above = path.Dir(above) {
			f.checkMode(found, above, folderMode)
		}
	}
}

func (f *folder) checkMode(found held, name string, want os.FileMode) {
	if info, err := os.Lstat(f.at(name)); err == nil && info.Mode().Perm() != want {
		found.modes[name] = want
	}
}

// missing returns the wanted keys that are missing or damaged. The error is ErrOtherKeys if the
// folder contains further ones, unless they are ended or revoked.
func (h held) missing(layout Layout, wanted []Key, options Options, where string) ([]Key, error) {
	if h.manifest == nil {
		return wanted, nil
	}
	requested := map[validator.PublicKey]bool{}
	var need []Key
	for _, key := range wanted {
		public := key.name()
		requested[public] = true
		if !h.keys[public] || h.broken(layout, public) {
			need = append(need, key)
		}
	}
	var others []string
	for _, key := range h.manifest.PublicKeys {
		if !requested[key] && !slices.Contains(options.Ended, key) && !slices.Contains(options.Revoked, key) {
			others = append(others, key.String())
		}
	}
	if len(others) > 0 {
		return nil, fmt.Errorf("%w: %s contains %s", ErrOtherKeys, where, several(others))
	}
	if layout == Prysm && (len(need) > 0 || len(h.ofManifest(options.Revoked)) > 0) {
		return wanted, nil // one file holds them all
	}
	return need, nil
}

// broken reports whether a file of this key is damaged.
func (h held) broken(layout Layout, key validator.PublicKey) bool {
	if layout == Prysm {
		return len(h.damaged) > 0
	}
	names := []string{schemes[layout].keystorePath(key), schemes[layout].passwordPath(key)}
	return slices.ContainsFunc(names, func(name string) bool {
		_, recorded := h.manifest.Files[name]
		return h.damaged[name] || !recorded
	})
}

// several shortens a list for a message.
func several(names []string) string {
	const shown = 3
	slices.Sort(names)
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

const maxProtection = 16 << 20 // bytes

// protects reports whether this is a slashing protection file (EIP-3076).
func protects(path string) bool {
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
		Crypto json.RawMessage `json:"crypto"` // a keystore has it
	}
	return json.Unmarshal(raw, &file) == nil && file.Metadata.Version != "" && file.Crypto == nil
}
