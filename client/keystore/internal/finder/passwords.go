package finder

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// maxPasswords bounds the passwords that are tried for one key, because each attempt can take
	// seconds.
	maxPasswords   = 8
	reasonPassword = "password file"
)

var (
	passwordEndings = []string{".txt", ".password", ".pass", ".passwd", ".passphrase", ".pwd", ".pw", ".secret"}
	// passwordName matches the name of a folder of passwords, or of a password file that may apply
	// to all nearby keys. The name's extension must be removed first.
	passwordName = regexp.MustCompile(
		`(pass(word|phrase|wd)s?[^.]*|(^|[-_.]|wallet|keystore)(pass|pwd?|secrets)|^secret)$`)
	passwordFolder = regexp.MustCompile(`(^|[-_.])(pass(word|phrase|wd)?s?|pwd?|secrets?)$`)
)

// passwordIndex lists the entries of one folder that may hold passwords.
type passwordIndex struct {
	byStem  map[string][]string
	common  []string
	folders []string
}

// stem returns a file name in lower case, without the prefix 0x and without the extensions of
// keystores and password files. A keystore is matched with a password file that has the same stem.
func stem(name string) string {
	name = strings.ToLower(name)
	for {
		ending := filepath.Ext(name)
		unknownEnding := ending != ".json" && !slices.Contains(passwordEndings, ending)
		if ending == name || unknownEnding {
			return strings.TrimPrefix(name, "0x")
		}
		name = strings.TrimSuffix(name, ending)
	}
}

// completeKeys fills in what other files say about each key: its passwords, and whether it is
// disabled or a share of a distributed key.
func (f *finder) completeKeys() {
	isKey := make(map[string]bool, len(f.Keys))
	used := map[string]bool{}
	for _, key := range f.Keys {
		isKey[key.Name] = true
	}
	loose := f.looseFiles()
	for _, key := range f.Keys {
		key.Share = key.Share || f.shares[key.PublicKey]
		key.Disabled = key.Disabled || f.disabled[filepath.Dir(key.Name)]
		key.Configured = addPasswords(key.Configured, f.passwords[key.PublicKey]...)
		for _, name := range f.passwordFiles(key, loose) {
			if s, ok := f.lookUp(name); ok && !isKey[name] {
				key.Nearby = addPasswords(key.Nearby, s)
			}
		}
		for _, s := range slices.Concat(key.Configured, key.Nearby) {
			used[s.Name] = true
		}
	}
	for i, other := range f.Others {
		// Report a skipped file as a password file if a key uses it. This includes
		// KEYSTORE.json.txt beside KEYSTORE.json, which would otherwise be reported as a damaged
		// keystore.
		if used[other.Name] && (other.Reason == reasonNoKey || isKey[strings.TrimSuffix(other.Name, ".txt")]) {
			f.Others[i] = Other{Name: other.Name, Reason: reasonPassword}
		}
	}
}

func addPasswords(list []Source, more ...Source) []Source {
	for _, s := range more {
		hasSameName := func(other Source) bool { return other.Name == s.Name }
		if len(list) < maxPasswords && !slices.ContainsFunc(list, hasSameName) {
			list = append(list, s)
		}
	}
	return list
}

// passwordFiles returns the paths at which the key's password may be. Files for this key come
// before files that apply to all keys.
func (f *finder) passwordFiles(key *Key, loose map[string][]string) []string {
	if key.Format == Raw {
		return nil
	}
	places := []string{key.Name}
	if f.hasLinks {
		places = slices.Compact(append(places, realPath(key.Name)))
	}
	var own, common []string
	for _, name := range places {
		own = slices.Concat(own, standardPasswords(name), f.ownPasswords(name, key))
		common = append(common, f.commonPasswords(name, key)...)
	}
	for _, s := range []string{stem(filepath.Base(key.Name)), stem(key.PublicKey.String())} {
		if len(loose[s]) == 1 {
			// Exactly one of the searched files is named after this key, so it is tried as the
			// password, whatever folder it is in.
			own = append(own, loose[s]...)
		}
	}
	return slices.Compact(append(own, common...))
}

// looseFiles returns the searched files that may hold passwords, indexed by their names without
// extensions (see stem).
func (f *finder) looseFiles() map[string][]string {
	loose := map[string][]string{}
	for _, other := range f.Others {
		if other.Reason == reasonNoKey && !strings.EqualFold(filepath.Ext(other.Name), ".json") {
			s := stem(filepath.Base(other.Name))
			loose[s] = append(loose[s], other.Name)
		}
	}
	return loose
}

// standardPasswords returns the paths where a keystore's password would be in the layouts that
// Keysteward writes, and in Teku's layout with the folders "keys" and "passwords". These paths are
// tried first, and finding them needs no permission to list a folder.
func standardPasswords(name string) []string {
	folder := filepath.Dir(name)
	text := strings.TrimSuffix(filepath.Base(name), filepath.Ext(name)) + ".txt"
	names := []string{
		filepath.Join(folder, text),
		filepath.Join(folder, "..", "passwords", text),
		filepath.Join(folder, "..", "..", "secrets", filepath.Base(folder)),
	}
	if filepath.Base(folder) == "accounts" {
		names = append(names, filepath.Join(folder, "..", "..", "..", "wallet-password"))
	}
	return names
}

// ownPasswords returns the files that are named like the keystore, its public key or its folder. It
// searches the keystore's folder and nearby password folders.
func (f *finder) ownPasswords(name string, key *Key) []string {
	folder := filepath.Dir(name)
	own := stem(filepath.Base(name))
	stems := []string{
		own, stem(key.PublicKey.String()), strings.Replace(own, "keystore", "password", 1), stem(filepath.Base(folder)),
	}
	var found []string
	searchFolder := func(folder string) {
		for _, s := range stems {
			for _, base := range f.index(folder).byStem[s] {
				found = append(found, filepath.Join(folder, base))
			}
		}
	}
	searchFolder(folder)
	upward := f.ancestors(folder, 2)
	for i, above := range upward {
		for _, passwords := range f.index(above).folders {
			searchFolder(passwords)
			if i > 1 {
				// Teku's password folder has the same subfolders as its key folder.
				below, _ := filepath.Rel(upward[i-1], folder)
				textFile := strings.TrimSuffix(filepath.Base(name), ".json") + ".txt"
				found = append(found, filepath.Join(passwords, below, textFile))
			}
		}
	}
	return found
}

func (f *finder) commonPasswords(name string, key *Key) []string {
	levels := 1
	if key.Format == Wallet {
		// Prysm keeps its keys in WALLET/direct/accounts, and the password can be beside WALLET.
		levels = 3
	}
	var found []string
	for _, above := range f.ancestors(filepath.Dir(name), levels) {
		index := f.index(above)
		found = append(found, index.common...)
		for _, passwords := range index.folders {
			found = append(found, f.index(passwords).common...)
		}
	}
	return found
}

func (f *finder) index(folder string) *passwordIndex {
	if index := f.indexes[folder]; index != nil {
		return index
	}
	index := &passwordIndex{byStem: map[string][]string{}}
	f.indexes[folder] = index
	for _, base := range f.names(folder) {
		isJSON := strings.EqualFold(filepath.Ext(base), ".json")
		if isJSON || strings.HasPrefix(base, "._") || base == customPasswordsFile {
			continue
		}
		s := stem(base)
		index.byStem[s] = append(index.byStem[s], base)
		if !passwordName.MatchString(s) {
			continue
		}
		name := filepath.Join(folder, base)
		if _, isFile := f.lookUp(name); isFile && len(index.common) < maxPasswords {
			index.common = append(index.common, name)
		} else if !isFile && passwordFolder.MatchString(s) && len(index.folders) < maxPasswords {
			index.folders = append(index.folders, name)
		}
	}
	return index
}

// names lists a folder on disk or in an archive, as far as it can be read.
func (f *finder) names(folder string) []string {
	if names, ok := f.unpacked.folders[folder]; ok {
		return names
	}
	entries, _ := f.readFolder(folder)
	names := make([]string, len(entries))
	for i, entry := range entries {
		names[i] = entry.Name()
	}
	return names
}
