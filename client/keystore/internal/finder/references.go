package finder

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// reference is an entry in a configuration file that points to a keystore.
type reference struct {
	// name is the name of the entry, and file is the configuration file that contains it.
	name, file string
	// keystore and passwordFile are the paths as the configuration gives them. They may be valid
	// only on another machine.
	keystore, passwordFile string
	passwords              []Source
	publicKey              validator.PublicKey
	disabled               bool
	// ofWeb3Signer is true for an entry of Web3Signer, and false for one of Lighthouse.
	ofWeb3Signer bool
	// outside is true if the configuration file is outside the searched path.
	outside bool
}

// resolver finds the keystores to which the entries of configuration files refer.
type resolver struct {
	*finder
	byPublicKey map[validator.PublicKey][]*Key
	// byPath maps the real path of a file to the keys in that file. A file with an entry here is
	// not examined again.
	byPath map[string][]*Key
	byBase map[string][]Source
	// guessed records the files that were not at their configured path, but were found elsewhere.
	// It maps each file's real path to the configured path.
	guessed map[string]string
}

// followReferences processes the configuration entries that point to keystores. It gives each
// keystore the password from its entry, and adds keystores that are outside the searched path to
// the result.
func (f *finder) followReferences() {
	if len(f.references) == 0 {
		return
	}
	r := newResolver(f)
	reported := map[string]bool{}
	for _, ref := range f.references {
		keys := r.keys(ref)
		if s, ok := r.locate(ref.file, ref.passwordFile, 1); ok {
			ref.passwords = append(ref.passwords, s)
		}
		for _, key := range keys {
			key.Configured = addPasswords(key.Configured, ref.passwords...)
			key.Disabled = key.Disabled || ref.disabled
			f.web3Signer.addReference(key, ref)
		}
		switch {
		case ref.outside:
		case len(keys) == 0:
			f.Others = append(f.Others, Other{
				Name: ref.name, Kind: Unavailable, PublicKey: ref.publicKey,
				Reason: "it refers to a missing or invalid keystore: " +
					"copy the keystore into the folder, or correct the path",
			})
		case !reported[ref.file]:
			reported[ref.file] = true
			f.addOther(ref.file, Harmless, "configuration: its keystores are listed separately")
		}
	}
}

func newResolver(f *finder) *resolver {
	r := &resolver{f, map[validator.PublicKey][]*Key{}, map[string][]*Key{}, map[string][]Source{}, map[string]string{}}
	for _, one := range f.pending {
		base := filepath.Base(one.Name)
		r.byBase[base] = append(r.byBase[base], one.Source)
	}
	for _, other := range f.Others {
		if other.Kind != Harmless {
			r.byPath[realPath(other.Name)] = nil
		}
	}
	for _, key := range f.Keys {
		path := realPath(key.Name)
		r.byPath[path] = append(r.byPath[path], key)
		r.byPublicKey[key.PublicKey] = append(r.byPublicKey[key.PublicKey], key)
	}
	delete(r.byPublicKey, noKey)
	return r
}

// keys returns the keystores to which an entry refers.
func (r *resolver) keys(ref reference) []*Key {
	if keys := r.byPublicKey[ref.publicKey]; len(keys) > 0 || ref.outside {
		return keys
	}
	// The keystore may have been moved. Accept a file outside the searched path only if both its
	// name and its folder's name match the configured path. The file name alone is too little
	// evidence to import a key.
	s, ok := r.locate(ref.file, ref.keystore, 2)
	if !ok {
		return nil
	}
	path := realPath(s.Name)
	if s.Name != exactPath(ref.file, ref.keystore) {
		if other, taken := r.guessed[path]; taken && other != ref.keystore {
			return nil
		}
		r.guessed[path] = ref.keystore
	}
	if _, examined := r.byPath[path]; !examined {
		before := len(r.Keys)
		r.examine(file{Source: s, nesting: maxNesting})
		r.byPath[path] = slices.Clone(r.Keys[before:])
	}
	return slices.DeleteFunc(slices.Clone(r.byPath[path]), func(key *Key) bool {
		return ref.publicKey != noKey && key.PublicKey != noKey && key.PublicKey != ref.publicKey
	})
}

func exactPath(configuration, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(configuration), path)
}

// locate finds the file that a configuration refers to, even if its folder was moved. It first
// tries the exact path. Then it tries ever shorter suffixes (a/b/key.json, b/key.json, key.json) in
// the configuration's folder and the folders above. A match outside the searched path counts only
// if the suffix has at least minParts elements. As a last resort, locate takes a file with the same
// name, if the search has found exactly one.
func (r *resolver) locate(configuration, path string, minParts int) (Source, bool) {
	parts := strings.FieldsFunc(path, func(c rune) bool { return c == '/' || c == '\\' })
	if len(parts) == 0 {
		return Source{}, false
	}
	if s, ok := r.lookUp(exactPath(configuration, path)); ok {
		return s, true
	}
	folders := r.ancestors(filepath.Dir(configuration), 1)
	for n := min(len(parts), r.limits.depth); n > 0; n-- {
		end := filepath.Join(parts[len(parts)-n:]...)
		for _, folder := range folders {
			if s, ok := r.lookUp(filepath.Join(folder, end)); ok && (n >= minParts || contains(r.root, s.Name)) {
				return s, true
			}
		}
	}
	if same := r.byBase[parts[len(parts)-1]]; len(same) == 1 {
		return same[0], true
	}
	return Source{}, false
}
